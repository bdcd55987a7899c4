/** What a replica is told at its start, and what it reads of its surroundings. Pure. */

import type { Attributes, Member } from "../membership/member.ts";
import type { Entry, HardState, NodeId, Snapshot } from "../raft/message.ts";
import type { RaftLogger } from "../raft/raft-logger.ts";
import type { Nanoseconds } from "../state/v2store/store.ts";
import type { V3Machine } from "../state/v3-machine.ts";

/** The time of what happens now. */
export interface Now {
  /** Milliseconds of a clock that never goes back (`performance.now()`): time-outs. */
  readonly monotonicMs: number;
  /** Nanoseconds since 1970: expirations. */
  readonly wall: Nanoseconds;
}

/** What the disk had. A founding member has the founding entries there (`founding.ts`), one that joins has nothing. */
export interface StoredState {
  readonly snapshot: Snapshot | undefined;
  readonly hardState: HardState;
  /** After the snapshot, without gaps. */
  readonly entries: readonly Entry[];
}

/** How the connections to the other members are, as of now. Read when something is decided by it. */
export interface Connections {
  /** Monotonic milliseconds since when a connection to the member works; undefined: none does. */
  activeSince(id: NodeId): number | undefined;
  /** Snapshots on their way, and those that ended a short time ago: the log is not compacted meanwhile. */
  readonly snapshotsInFlight: number;
}

/** How long what is applied takes is measured outside, where there is a clock. */
export interface ApplyMeter {
  applyBegins(): void;
  /** @param operation `PUT` of the v2 API, `Put` of v3. */
  applyEnds(version: "v2" | "v3", operation: string, isGood: boolean): void;
}

/** Of its whole life. */
export interface ReplicaSettings {
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  /** `3.5.16`. */
  readonly version: string;
  /** What it says of itself, once it is in the cluster and at each start. */
  readonly attributes: Attributes;
  /** Length of a tick. */
  readonly heartbeatMs: number;
  readonly electionTicks: number;
  readonly preVote: boolean;
  /** What of the v3 API is larger is refused. */
  readonly requestBytesMax: number;
  /** Entries applied since the last snapshot above which the next one is made. */
  readonly snapshotCount: number;
  /** Entries kept in memory behind a snapshot, for members that are slow. */
  readonly snapshotCatchUpEntries: number;
  readonly connections: Connections;
  /** Told of all that is applied; undefined: nobody measures. */
  readonly applyMeter?: ApplyMeter;
  readonly logger: RaftLogger;
  /** A whole number from 0 to below `limit`, evenly spread. */
  readonly random: (limit: number) => number;
}

/** The beginning of it, which is not kept. */
export interface ReplicaOptions extends ReplicaSettings {
  readonly stored: StoredState;
  /** With what its backend holds, which is of the snapshot above at the least. */
  readonly v3: V3Machine;
  /** Known members of the cluster that is joined, for a member whose log is empty; else empty. */
  readonly initialMembers: readonly Member[];
  readonly now: Now;
}
