/** Formats the report and its verdict. */

import { plural } from "#lib/plural.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import type { Finding, ReportSection } from "./finding.ts";

const LABELS = { error: "ERROR", warning: "WARNING", unchecked: "NOT CHECKED" } as const;

export const countFindings = (sections: readonly ReportSection[], severity: Finding["severity"]): number =>
  sections.flatMap(({ findings }) => findings).filter((finding) => finding.severity === severity).length;

/** Whether there are no errors and every check could run. Warnings do not count. */
export const isHealthy = (sections: readonly ReportSection[]): boolean =>
  countFindings(sections, "error") + countFindings(sections, "unchecked") === 0;

/** Returns the text for a terminal. Its last line is the verdict. */
export function describeReport(sections: readonly ReportSection[]): string {
  const lines = sections.flatMap(({ name, seen, findings }) => [
    `${name}: ${seen === "" ? "see below" : seen}`,
    ...findings.flatMap(({ severity, what, fix }) => [
      `  ${LABELS[severity]}: ${what}`,
      ...(fix === "" ? [] : [`    fix: ${fix}`]),
    ]),
  ]);
  // Escape control characters, because names and reasons come from the network.
  return [...lines, formatVerdict(sections)].map((line) => `${toPrintable(line)}\n`).join("");
}

function formatVerdict(sections: readonly ReportSection[]): string {
  const errors = countFindings(sections, "error");
  if (errors > 0) return `${plural(errors, "error")} found`;
  const skipped = countFindings(sections, "unchecked");
  if (skipped > 0) return `no errors found, but ${plural(skipped, "check")} could not run`;
  const warnings = countFindings(sections, "warning");
  return warnings > 0 ? `no errors found, ${plural(warnings, "warning")}` : "no problems found";
}
