/** The scripts of `quorate completion` in real shells, on Tab. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { SCRIPTS } from "#cli/commands/completion.ts";
import { write } from "#scripts/package/files.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

const PATH = `${join(import.meta.dirname, "../../../bin")}:${process.env["PATH"]}`;

/** `|` marks the cursor. */
const COMPLETED: Readonly<Record<string, string>> = {
  "quorate ct|": "ctl",
  "quorate serve --store |": "sqlite etcd",
  "quorate ctl member l|": "list",
  "quorate ctl mov| 8e9e05c52164694d": "move-leader",
  "quorate ctl auth |": "enable disable status",
  'quorate ctl get "a key" --pri|': "--print-value-only",
};

test("PowerShell completes commands and flags", async (context) => {
  const [lab, pwsh] = openLab(context, findProgram("pwsh"));
  const script = `
    quorate completion powershell | Out-String | Invoke-Expression
    foreach ($typed in ConvertFrom-Json $env:TYPED) {
      $line = $typed.Replace('|', '')
      $found = [Management.Automation.CommandCompletion]::CompleteInput($line, $typed.IndexOf('|'), $null)
      $found.CompletionMatches.CompletionText -join ' '
    }`;
  const env = { PATH, TYPED: JSON.stringify(Object.keys(COMPLETED)) };
  const printed = await lab.ok(pwsh, ["-NoProfile", "-NonInteractive", "-Command", script], { env });
  expect(printed.split("\n")).toEqual(Object.values(COMPLETED));
});

/** Each line has one completion, or none. The folder has only the file `only.pem`. */
const AFTER_TAB: Readonly<Record<string, string>> = {
  ser: "serve",
  "serve --store e": "serve --store etcd",
  "serve --store=s": "serve --store=sqlite",
  "serve --cert-file o": "serve --cert-file only.pem",
  "serve --cert-file=o": "serve --cert-file=only.pem",
  "new --size o": "new --size o",
  "ctl wal ": "ctl wal dump",
  "ctl --endpoints=http://a:2379 member l": "ctl --endpoints=http://a:2379 member list",
};

test.for([
  ["bash", "sourced", "bash --norc -i", "source <(quorate completion bash)"],
  ["zsh", "sourced", "zsh -fi", "autoload compinit; compinit -uD; source <(quorate completion zsh)"],
  ["zsh", "installed", "zsh -fi", "fpath=(../functions $fpath); autoload compinit; compinit -uD"],
] as const)(
  "%s completes commands, values and files with the %s script",
  async ([name, , shell, setup], context) => {
    const [lab] = openLab(context, requireBoth(findProgram(name), findProgram("script")));
    write(join(lab.dir, "work/only.pem"), "");
    write(join(lab.dir, "functions/_quorate"), SCRIPTS.zsh);
    // After the Tab, Ctrl-A returns to the start, where `echo` is inserted.
    const lines = Object.keys(AFTER_TAB).map((line) => `quorate ${line}\t\u0001echo >>../lines \n`);
    write(join(lab.dir, "keys"), `${setup}\n${lines.join("")}exit\n`);
    const typing = `cd work; script -qec '${shell}' /dev/null < ../keys >/dev/null; cat ../lines`;
    const printed = await lab.ok("sh", ["-c", typing], {
      env: { PATH, HOME: lab.dir, TERM: "xterm", EDITOR: "", VISUAL: "" },
    });
    expect(printed.split("\n")).toEqual(Object.values(AFTER_TAB).map((line) => `quorate ${line}`));
  },
);

test("fish completes commands, values and files", async (context) => {
  const [lab, fish] = openLab(context, findProgram("fish"));
  write(join(lab.dir, "work/only.pem"), "");
  const script = `cd work; quorate completion fish | source
    for line in $argv; echo "<"(complete -C "quorate $line" | string split -f1 \\t | string collect --allow-empty)">"; end`;
  const printed = await lab.ok(fish, ["-c", script, ...Object.keys(AFTER_TAB)], {
    env: { PATH, HOME: lab.dir },
  });
  const words = Object.entries(AFTER_TAB).map(([before, after]) =>
    before === after ? "" : after.split(" ").at(-1),
  );
  expect(printed.split("\n")).toEqual(words.map((word) => `<${word}>`));
});
