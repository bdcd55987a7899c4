import { expect, test } from "vitest";
import type { CommandGroup } from "#cli/ctl/command.ts";
import { findCommand } from "#cli/ctl/ctl.ts";
import { boolean, text, withShort } from "#lib/flags/flags.ts";

const leaf = { summary: "", examples: [], load: (): never => expect.unreachable() };
const ROOT: CommandGroup = {
  summary: "",
  commands: {
    get: leaf,
    member: { summary: "", commands: { add: leaf, list: leaf } },
    "move-leader": leaf,
  },
};
const FLAGS = { endpoints: text(""), "write-out": withShort("w", text("")), hex: boolean("") };

test.each([
  ["get a", "get", "a"],
  ["--endpoints x get a", "get", "--endpoints x a"],
  ["--endpoints=x --hex get a", "get", "--endpoints=x --hex a"],
  ["-w json member --hex list b", "member list", "-w json --hex b"],
  // A command's own flags may also precede it.
  ["--data-dir x get a", "get", "--data-dir x a"],
  ["member --learner add a", "member add", "--learner a"],
  ["--prefix --rev 5 get a", "get", "--prefix --rev 5 a"],
  // Unambiguous prefixes are accepted.
  ["g a", "get", "a"],
  ["mem l", "member list", ""],
])("findCommand resolves '%s' to '%s' with the arguments '%s'", (line, words, rest) => {
  expect(findCommand(ROOT, FLAGS, line.split(" "))).toMatchObject({
    words: words.split(" "),
    entry: leaf,
    rest: rest.split(" ").filter((each) => each !== ""),
  });
});

test("findCommand returns the group for an incomplete command, and reports an unknown word", () => {
  expect(findCommand(ROOT, FLAGS, ["member", "--help"])).toMatchObject({
    words: ["member"],
    rest: ["--help"],
  });
  for (const [line, words, unknown] of [
    ["m", [], "m"],
    ["member lst", ["member"], "lst"],
  ] as const)
    expect(findCommand(ROOT, FLAGS, line.split(" "))).toMatchObject({ words, unknown });
});
