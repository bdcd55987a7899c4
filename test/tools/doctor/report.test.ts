import { expect, test } from "vitest";
import { error, type Finding, unchecked, warning } from "../../../src/tools/doctor/finding.ts";
import { describeReport } from "../../../src/tools/doctor/report.ts";

const verdict = (...findings: readonly Finding[]): string | undefined =>
  describeReport([{ name: "flags", seen: "", findings }])
    .split("\n")
    .at(-2);

test("all is well only if every check was made", () => {
  expect(verdict()).toBe("all is well");
  expect(verdict(warning("", "", ""))).toBe("all is well, with some advice");
  expect(verdict(warning("", "", ""), unchecked("", "", ""))).toBe(
    "no fault found, but 1 check could not be made",
  );
  expect(verdict(unchecked("", "", ""), error("", "", ""))).toBe("1 thing is wrong");
});

test("a name from the network cannot add lines or control the terminal", () => {
  expect(describeReport([{ name: "token", seen: "a\n\u001b[2J", findings: [] }])).toBe(
    "token: a  [2J\nall is well\n",
  );
});
