/** The cluster as a table, a line for each process. Pure. */
import type { ProcessState, ProcessStatus } from "./process-state.ts";

const HEADINGS = ["NAME", "ROLE", "TERM", "INDEX", "LAG", "ADDRESS"] as const;
/** Numbers stand at the right of their columns. */
const NUMBERS: ReadonlySet<string> = new Set(["TERM", "INDEX", "LAG"]);

export function tableOf(sights: readonly ProcessStatus[]): readonly string[] {
  const newest = Math.max(...sights.map(({ seen }) => (seen.type === "member" ? seen.committed : 0)));
  const rows = [
    HEADINGS,
    ...sights.map(({ name, address, seen }) => [name, roleOf(seen), ...numbersOf(seen, newest), address]),
  ];
  const widths = HEADINGS.map((_heading, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((cell, at) =>
        NUMBERS.has(HEADINGS[at] ?? "") ? cell.padStart(widths[at] ?? 0) : cell.padEnd(widths[at] ?? 0),
      )
      .join("  ")
      .trimEnd(),
  );
}

function roleOf(seen: ProcessState): string {
  if (seen.type !== "member") return seen.type;
  if (seen.leader === seen.id) return "leader";
  return seen.leader === "0" ? "no leader" : "follower";
}

function numbersOf(seen: ProcessState, newest: number): readonly string[] {
  if (seen.type !== "member") return ["-", "-", "-"];
  return [seen.term, seen.applied, newest - seen.applied].map(String);
}
