/** Describes the state of the cluster: a table with one row per process, and a verdict. Pure. */

import { judgeMember } from "#discovery-api/health/member-health.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { getFounders, type Plan } from "./plan.ts";
import { isServing, type ProcessState, type ProcessStatus } from "./process-state.ts";

const HEADINGS = ["NAME", "ROLE", "TERM", "INDEX", "LAG", "ADDRESS"] as const;
/** These columns are right-aligned. */
const NUMBERS: ReadonlySet<string> = new Set(["TERM", "INDEX", "LAG"]);

/** The result of `quorate status` for a local cluster that has no agents to ask. */
export interface LocalVerdict {
  readonly state: "healthy" | "degraded" | "forming" | "down";
  readonly statuses: readonly ProcessStatus[];
}

/**
 * Judges the cluster by its founders. The service and the proxies do not count, because the members serve without them.
 * @param isFormed Whether `quorate up` has finished starting the cluster.
 */
export function assessLocalCluster(
  plan: Plan,
  statuses: readonly ProcessStatus[],
  isFormed: boolean,
): LocalVerdict {
  const founders = new Set(getFounders(plan).map(({ name }) => name));
  const serving = statuses.filter(({ name, state }) => founders.has(name) && isServing(state));
  if (serving.length === plan.size) return { state: "healthy", statuses };
  if (!isFormed) return { state: "forming", statuses };
  return { state: serving.length === 0 ? "down" : "degraded", statuses };
}

export function formatStatusTable(statuses: readonly ProcessStatus[]): readonly string[] {
  const newest = Math.max(...statuses.map(({ state }) => (state.type === "member" ? state.committed : 0)));
  const rows = [
    HEADINGS,
    ...statuses.map(({ name, address, state }) => [
      name,
      describeRole(state, statuses),
      ...formatNumbers(state, newest),
      address,
    ]),
  ];
  return alignColumns(rows, (at) => NUMBERS.has(HEADINGS[at] ?? ""));
}

/** Returns a healthy member's role, any other member's health, or else the state of the process. */
export function describeRole(state: ProcessState, all: readonly ProcessStatus[]): string {
  if (state.type !== "member" && state.type !== "silent") return state.type;
  const evidence = { hasFailed: false, isAdvancing: false, isCorrupt: false };
  const hasQuorum = all.some((each) => isServing(each.state));
  const health = judgeMember(
    { ...evidence, answers: state.type === "member", serves: isServing(state) },
    hasQuorum,
  );
  if (state.type !== "member" || health !== "healthy") return health;
  return state.leader === state.id ? "leader" : "follower";
}

function formatNumbers(state: ProcessState, newest: number): readonly string[] {
  if (state.type !== "member") return ["-", "-", "-"];
  return [state.term, state.applied, newest - state.applied].map(String);
}
