import { join } from "node:path";
import { expect, test } from "vitest";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { write } from "#scripts/package/files.ts";
import { generateShareFiles } from "#scripts/package/share.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { loadAllManuals } from "#test/unit/cli/support/all-manuals.ts";

test("the man pages pass mandoc and groff, and man shows every flag and example as it is typed", async (context) => {
  const [lab] = openLab(context, requireBoth(findProgram("man"), findProgram("mandoc")));
  const pages = [...(await generateShareFiles("1.2.3"))].filter(([file]) => file.startsWith("man/"));
  for (const [file, text] of pages) write(join(lab.dir, file), text);
  expect(await lab.ok("mandoc", ["-Tlint", "-Wwarning", ...pages.map(([file]) => file)])).toBe("");

  const env = { MANPATH: join(lab.dir, "man"), MANWIDTH: "120", LC_ALL: "C.UTF-8" };
  const shown = new Map<string, string>();
  for (const [name, { flags, examples, subcommands }] of await loadAllManuals()) {
    if (["quorate help", "quorate version"].includes(name)) continue;
    const page = name.split(" ", 2).join("-");
    if (!shown.has(page)) {
      const { code, output } = await lab.run("man", ["--warnings=w", page], { env });
      shown.set(page, code === 0 ? output : "");
    }
    const text = shown.get(page) ?? "";
    expect(text).toMatch(new RegExp(`^${page.toUpperCase()}\\(1\\)`));
    expect(text).not.toMatch(/warning: |\\f[BR]/);
    const runsItself = subcommands === undefined || name === "quorate up";
    const lines = runsItself ? examples.flatMap((example) => example.split("\n")) : [];
    const typed = [
      ...lines.filter((line) => line !== name),
      ...Object.keys(mergeFlagGroups(flags)).map((flag) => `--${flag}`),
    ];
    expect(typed.filter((each) => !text.includes(each))).toEqual([]);
  }
});
