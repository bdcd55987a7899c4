import { expect, test, vi } from "vitest";
import { defineCommand } from "#cli/support/command.ts";
import { UsageError } from "#lib/errors.ts";
import { text } from "#lib/flags/flags.ts";

/** The inputs of the last run. */
let seen: readonly unknown[] = [];
const tool = defineCommand({
  flags: { Flags: { from: text("where it begins", "there", "PLACE") } },
  help: "a tool\n",
  examples: ["tool --from here"],
  argumentsMax: 1,
  run({ from }, [given]) {
    seen = [from, given];
    return 3;
  },
});

test("a command receives its flags and argument, and returns its exit code", async () => {
  expect(await tool.run(["file"], [])).toBe(3);
  expect(seen).toEqual(["there", "file"]);
  expect(await tool.run(["--from", "here"], [])).toBe(3);
  expect(seen).toEqual(["here", undefined]);
});

test("a command does not run with --help or with too many arguments", async () => {
  seen = [];
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const code = await tool.run(["--help"], []);
  const printed = write.mock.calls.map(([part]) => part).join("");
  write.mockRestore();
  expect({ code, seen }).toEqual({ code: 0, seen: [] });
  expect(printed).toMatch(/^a tool\n\nExamples:\n  tool --from here\n\n[^]*--from PLACE/);
  await expect(tool.run(["file", "another"], [])).rejects.toThrow(UsageError);
  expect(seen).toEqual([]);
});
