import { expect, test } from "vitest";
import { QUORATE } from "#cli/run.ts";
import { complete } from "#cli/support/complete.ts";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { loadAllManuals } from "./all-manuals.ts";

async function listCompletions(line: string): Promise<string[] | undefined> {
  return (await complete(QUORATE, line.split(" ")))?.map((each) => each.replace(/\t.*/, ""));
}

test.each([
  ["do", ["doctor", "docs"]],
  ["help token ex", ["extend"]],
  ["ctl --endpoints member member l", ["list"]],
  ["ctl --hex -w json member l", ["list"]],
  ["ctl member list -w t", ["table"]],
  ["serve --store ", ["sqlite", "etcd"]],
  ["serve --allow-custom-tokens=f", ["--allow-custom-tokens=false"]],
  ["node -log-format p", ["pretty"]],
  ["node --feature-gates=InitialCorruptCheck=t", ["--feature-gates=InitialCorruptCheck=true"]],
  ["node --enable-pp", []],
  ["discover --token", []],
  ["new --size ", []],
  ["backup f", ["fetch"]],
  ["up k", ["kill"]],
  ["up kill l", ["leader"]],
  ["completion z", ["zsh"]],
  ["completion zsh ", []],
  ["docs cluster/lo", ["cluster/lost-quorum"]],
  ["constructor ", []],
])("quorate %s is completed with %j", async (line, words) => {
  expect(await listCompletions(line)).toEqual(words);
});

test.each(["serve --data-dir ", "serve --cert-file=", "backup fetch ", "ctl snapshot save b", "join -- e"])(
  "quorate %s is completed with file names",
  async (line) => {
    expect(await listCompletions(line)).toBeUndefined();
  },
);

test("every command and every flag that is not hidden is offered", async () => {
  for (const [name, { flags, subcommands = {} }] of await loadAllManuals()) {
    if (name === "quorate help") continue;
    const typed = `${name} `.replace("quorate ", "");
    const shown = Object.entries(mergeFlagGroups(flags)).filter(([, { isHidden }]) => isHidden !== true);
    expect(await listCompletions(`${typed}-`)).toEqual([...shown.map(([flag]) => `--${flag}`), "--help"]);
    for (const word of Object.keys(subcommands)) expect(await listCompletions(typed + word)).toContain(word);
  }
});
