/** The real state of one cluster, which no simulated machine can see, and the model of a member's data directory. */

import type { ReportedAlarm } from "#discovery-api/signed/messages.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import type { FoundedCluster } from "#etcd-core/members/founding.ts";
import type { Host } from "../host.ts";
import type { Process } from "../process.ts";
import type { Recovery } from "../recovery.ts";
import { type Entry, NO_ENTRY } from "./log.ts";

export class Cluster {
  readonly id: string;
  readonly first: Entry;
  /** Clients have been told of every write up to here. */
  committed: Entry;
  /** When each revision was committed. */
  readonly committedAtMs = new Map<number, number>();
  /** The time of day at which a rollback of all disks has undone an acknowledged write, by the write's number. */
  readonly abandonedAt = new Map<number, number>();
  /** All entries that a rollback has undone. Some have no client's write, such as those of an election or a compaction. */
  readonly abandonedEntries = new Set<Entry>();
  /** Rises with each change of a user or a role. */
  authRevision = 1;
  /** Undefined for a cluster that the token's founders have started. */
  recovery: Recovery | undefined;
  /** The 5 in 3.5. The oldest founder sets it, and it never rises. */
  minorVersion: number | undefined;
  /** The machines that have ever had its data. */
  readonly hosts = new Set<Host>();
  /** When a leader last heard from each member. */
  readonly heardAtMs = new Map<string, number>();
  /** When each member last had all committed entries, and so could serve. */
  readonly servedAtMs = new Map<string, number>();
  /** The peer URLs at which a voter has reached a running learner, since that learner's addition. */
  readonly reachedUrls = new Set<string>();
  /** When each learner was added. */
  readonly addedAtMs = new Map<string, number>();
  /** When a leader last had a quorum, and when the last outage ended that was too long for a survey to miss. */
  quorumAtMs = 0;
  quorumSinceMs = 0;
  /** Whether a copy of a member's disk has been started, which Raft does not survive in general. */
  hasRunCopy = false;
  lock: { readonly holder: Process } | undefined;
  backupTurn: Process | undefined;
  alarms: readonly ReportedAlarm[] = [];
  disarmedAtMs = Number.NEGATIVE_INFINITY;
  /** The next write is larger by this much. */
  burstBytes = 0;

  constructor({ id, members }: FoundedCluster, source = NO_ENTRY, revision = 1) {
    this.id = formatId(id);
    this.first = {
      ...source,
      previous: source,
      term: 1,
      index: members.length,
      revision,
      compactedBytes: source.writtenBytes,
      compactRevision: revision,
      members: members.map(withHexId),
      removedIds: [],
      record: undefined,
    };
    this.committed = this.first;
  }

  /**
   * Whether the log is still complete. etcd truncates its log only after many entries, and from then on a new member
   * gets a snapshot.
   */
  get keepsWholeLog(): boolean {
    return this.recovery === undefined && this.committed.index < 1000;
  }

  get isFull(): boolean {
    return this.alarms.some(({ type }) => type === "NOSPACE");
  }

  get hasServed(): boolean {
    return this.committed.write !== this.first.write;
  }
}

export interface Data {
  readonly cluster: Cluster;
  readonly memberId: string;
  term: number;
  last: Entry;
  /** The last entry that this member knows to be committed. Its members are the ones in force. */
  applied: Entry;
  /** The last entry that has reached the database file. */
  flushed: Entry;
  writtenAtMs: number;
  /** The size of the database file, which only a defragmentation shrinks. */
  dbBytes: number;
  /**
   * `deep` damage is only found by an inspection or a start. With `log` damage, even the member's ID cannot be read.
   */
  damage: "light" | "deep" | "log" | undefined;
  /** Whether etcd crashes at every start on this data, although no inspection finds damage. */
  crashesEtcd?: boolean;
  isCopy: boolean;
}

export function createData(cluster: Cluster, memberId: string, last: Entry, nowMs: number): Data {
  return {
    cluster,
    memberId,
    term: last.term,
    last,
    applied: last,
    flushed: last,
    writtenAtMs: nowMs,
    dbBytes: 0,
    damage: undefined,
    isCopy: false,
  };
}
