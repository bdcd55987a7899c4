/** Describes the changes between two probes of a cluster. Pure. */

import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import { findLeader, type ProcessState, type ProcessStatus } from "./process-state.ts";

/** Returns a line for each change of state or leader. @param founders Names of the voting members. */
export function describeChanges(
  before: readonly ProcessStatus[],
  now: readonly ProcessStatus[],
  founders: ReadonlySet<string>,
): readonly string[] {
  const earlier = new Map(before.map(({ name, state }) => [name, state]));
  return [
    ...now.flatMap(({ name, state }) =>
      describeStateChange(earlier.get(name), state).map((change) => `${name} ${change}`),
    ),
    ...describeElection(before, now, founders),
  ];
}

function describeStateChange(
  before: ProcessState | undefined,
  { type, ...now }: ProcessState,
): readonly string[] {
  if (before?.type === type) return [];
  if (type === "ended" && "reason" in now)
    return [`exited: ${now.reason}`, ...now.errorLines.map((line) => `logged: ${line}`)];
  if (before === undefined) return [];
  if (type === "paused") return ["is paused"];
  if (type === "silent") return ["is not responding"];
  if (before.type === "ended") return ["is restarting"];
  return before.type === "paused" || before.type === "silent" ? ["resumed"] : [];
}

function describeElection(
  before: readonly ProcessStatus[],
  now: readonly ProcessStatus[],
  founders: ReadonlySet<string>,
): readonly string[] {
  const old = findLeader(before);
  const leader = findLeader(now);
  if (leader !== undefined) {
    const isNew = leader.name !== old?.name || leader.term !== old.term;
    return isNew ? [`Leader: ${leader.name} (term ${leader.term})`] : [];
  }
  const quorum = getQuorum(founders.size);
  const countAlive = (statuses: readonly ProcessStatus[]): number =>
    statuses.filter(({ name, state }) => founders.has(name) && state.type === "member").length;
  if (old === undefined) return [];
  return countAlive(now) >= quorum
    ? ["No leader: an election is in progress"]
    : [`No leader: ${countAlive(now)} of ${plural(founders.size, "member")} responding, quorum is ${quorum}`];
}
