import { expect, test } from "vitest";
import { error, type Finding, unchecked, warning } from "#cli/doctor/finding.ts";
import { describeReport } from "#cli/doctor/report.ts";

const verdict = (...findings: readonly Finding[]): string | undefined =>
  describeReport([{ name: "flags", seen: "", findings }])
    .split("\n")
    .at(-2);

test("the verdict reports errors first, then skipped checks, then warnings", () => {
  expect(verdict()).toBe("no problems found");
  expect(verdict(warning("no_leader", "", ""))).toBe("no errors found, 1 warning");
  expect(verdict(warning("no_leader", "", ""), unchecked("no_leader", "", ""))).toBe(
    "no errors found, but 1 check could not run",
  );
  expect(verdict(unchecked("no_leader", "", ""), error("no_leader", "", ""))).toBe("1 error found");
});

test("a name from the network cannot add lines or control the terminal", () => {
  expect(describeReport([{ name: "token", seen: "a\n\u001b[2J\u202e", findings: [] }])).toBe(
    "token: a\\n\\u001b[2J\\u202e\nno problems found\n",
  );
});
