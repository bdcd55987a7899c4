/** `quorate ctl completion powershell` in a real PowerShell, called as its line editor does on Tab. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

const BIN = join(import.meta.dirname, "../../../bin");

/** `|` marks the cursor. */
const COMPLETED: Readonly<Record<string, string>> = {
  "quorate ctl|": "",
  "quorate serve m|": "",
  "quorate ctl member l|": "list",
  "quorate ctl mov| 8e9e05c52164694d": "move-leader",
  "quorate ctl auth |": "enable disable status",
  'quorate ctl get "a key" --pri|': "--print-value-only",
};

test("PowerShell completes commands and flags", async (context) => {
  const [lab, pwsh] = openLab(context, findProgram("pwsh"));
  const script = `
    quorate ctl completion powershell | Out-String | Invoke-Expression
    foreach ($typed in ConvertFrom-Json $env:TYPED) {
      $line = $typed.Replace('|', '')
      $found = [Management.Automation.CommandCompletion]::CompleteInput($line, $typed.IndexOf('|'), $null)
      $found.CompletionMatches.CompletionText -join ' '
    }`;
  const env = { PATH: `${BIN}:${process.env["PATH"]}`, TYPED: JSON.stringify(Object.keys(COMPLETED)) };
  const printed = await lab.ok(pwsh, ["-NoProfile", "-NonInteractive", "-Command", script], { env });
  expect(printed.split("\n")).toEqual(Object.values(COMPLETED));
});
