/** All logs of a run form one tree of immutable entries, so a log is just its last entry. */
import type { JoinRecord } from "#discovery-api/health/join-record.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";

/**
 * An entry holds the whole state after its change. A recovered cluster's first entry follows the last entry of its
 * source.
 */
export interface Entry {
  readonly previous: Entry | undefined;
  readonly term: number;
  readonly index: number;
  readonly revision: number;
  /** The number of the most recent client write, which is unique in a run. */
  readonly write: number;
  /** When that write was appended. */
  readonly writtenAtMs: number;
  /** The size of all writes so far, and of those that a compaction has discarded. */
  readonly writtenBytes: number;
  readonly compactedBytes: number;
  readonly compactRevision: number;
  readonly members: readonly ReportedMember[];
  readonly removedIds: readonly string[];
  readonly leftIds: readonly string[];
  readonly leftNames: readonly string[];
  readonly record: JoinRecord | undefined;
}

export const NO_ENTRY: Entry = {
  previous: undefined,
  term: 0,
  index: 0,
  revision: 1,
  write: 0,
  writtenAtMs: 0,
  writtenBytes: 0,
  compactedBytes: 0,
  compactRevision: 0,
  members: [],
  removedIds: [],
  leftIds: [],
  leftNames: [],
  record: undefined,
};

/** Searches from the end of the log. */
export function findEntry(log: Entry, matches: (entry: Entry) => boolean): Entry | undefined {
  let entry: Entry | undefined = log;
  while (entry !== undefined && !matches(entry)) entry = entry.previous;
  return entry;
}

export function hasWrite(log: Entry, write: number): boolean {
  return findEntry(log, (entry) => entry.write <= write)?.write === write;
}

export function listVoters({ members }: Pick<Entry, "members">): readonly ReportedMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

export function changeMember(
  { members }: Entry,
  id: string,
  change: Partial<ReportedMember>,
): Partial<Entry> {
  return { members: members.map((each) => (each.id === id ? { ...each, ...change } : each)) };
}
