/** Writes the report for people, and decides whether all is well. */

import { plural } from "../../lib/plural.ts";
import type { Finding, ReportSection } from "./finding.ts";

const LABELS = { error: "WRONG", warning: "UNWISE", unchecked: "NOT CHECKED" } as const;

export const countOf = (sections: readonly ReportSection[], severity: Finding["severity"]): number =>
  sections.flatMap(({ findings }) => findings).filter((finding) => finding.severity === severity).length;

export const isHealthy = (sections: readonly ReportSection[]): boolean =>
  countOf(sections, "error") + countOf(sections, "unchecked") === 0;

export function describeReport(sections: readonly ReportSection[]): string {
  const lines = sections.flatMap(({ name, seen, findings }) => [
    `${name}: ${seen === "" ? "see below" : seen}`,
    ...findings.flatMap(({ severity, what, fix }) => [
      `  ${LABELS[severity]}: ${what}`,
      `  what to do: ${fix}`,
    ]),
  ]);
  // Names and reasons come from the network, and must not control the terminal.
  return [...lines, verdict(sections)].map((line) => `${line.replaceAll(/\p{Cc}/gu, " ")}\n`).join("");
}

function verdict(sections: readonly ReportSection[]): string {
  if (isHealthy(sections))
    return countOf(sections, "warning") === 0 ? "all is well" : "all is well, with some advice";
  const wrong = countOf(sections, "error");
  if (wrong > 0) return `${plural(wrong, "thing is", "things are")} wrong`;
  return `no fault found, but ${plural(countOf(sections, "unchecked"), "check")} could not be made`;
}
