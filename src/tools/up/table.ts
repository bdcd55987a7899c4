/** Formats the cluster as a table with one row per process. Pure. */

import { alignColumns } from "#lib/terminal/align-columns.ts";
import type { ProcessState, ProcessStatus } from "./process-state.ts";

const HEADINGS = ["NAME", "ROLE", "TERM", "INDEX", "LAG", "ADDRESS"] as const;
/** These columns are right-aligned. */
const NUMBERS: ReadonlySet<string> = new Set(["TERM", "INDEX", "LAG"]);

export function formatStatusTable(statuses: readonly ProcessStatus[]): readonly string[] {
  const newest = Math.max(...statuses.map(({ state }) => (state.type === "member" ? state.committed : 0)));
  const rows = [
    HEADINGS,
    ...statuses.map(({ name, address, state }) => [
      name,
      describeRole(state),
      ...formatNumbers(state, newest),
      address,
    ]),
  ];
  return alignColumns(rows, (at) => NUMBERS.has(HEADINGS[at] ?? ""));
}

export function describeRole(state: ProcessState): string {
  if (state.type !== "member") return state.type;
  if (state.leader === state.id) return "leader";
  return state.leader === "0" ? "no leader" : "follower";
}

function formatNumbers(state: ProcessState, newest: number): readonly string[] {
  if (state.type !== "member") return ["-", "-", "-"];
  return [state.term, state.applied, newest - state.applied].map(String);
}
