/** A replica's settings and initial state. Pure. */

import type { Attributes, Member } from "#etcd-api/peers/member.ts";
import type { VersionRange } from "#etcd-core/cluster/presented-version.ts";
import type { Nanoseconds } from "#etcd-core/state/v2store/tree-store.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { Entry, HardState, NodeId, Snapshot } from "#raft/message.ts";
import type { RaftLogger } from "#raft/raft-logger.ts";

export interface Now {
  /** The monotonic clock (`performance.now()`), for timeouts. */
  readonly monotonicMs: number;
  /** Unix nanoseconds, for expirations. */
  readonly wall: Nanoseconds;
}

/** The state read from disk. A founding member starts with the founding entries, and a joining member with none. */
export interface StoredState {
  readonly snapshot: Snapshot | undefined;
  readonly hardState: HardState;
  /** The entries after the snapshot, without gaps. */
  readonly entries: readonly Entry[];
}

/** A live view of the connections to peers. */
export interface PeerConnections {
  /** When the peer connected, in monotonic milliseconds. Undefined while it is disconnected. */
  activeSince(id: NodeId): number | undefined;
  /** The version that each peer last sent in its headers. Absent if the transport has no headers. */
  readonly peerVersions?: ReadonlyMap<NodeId, string>;
  /** The number of snapshot transfers in progress or just finished. They suspend log compaction. */
  readonly snapshotsInFlight: number;
}

/** Measures how long entries take to apply. The driver supplies it, because a replica has no clock. */
export interface ApplyMeter {
  onApplyStart(): void;
  /** @param operation For example `PUT` (v2) or `Put` (v3). */
  onApplyEnd(version: "v2" | "v3", operation: string, succeeded: boolean): void;
}

export interface ReplicaSettings extends VersionRange {
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  /** Published to the cluster at every start. */
  readonly attributes: Attributes;
  /** Length of a tick. */
  readonly heartbeatMs: number;
  readonly electionTicks: number;
  readonly preVote: boolean;
  /** `--max-learners`. The default is 1. */
  readonly learnersMax?: number;
  /** Larger v3 requests are rejected. */
  readonly requestBytesMax: number;
  /** A snapshot is taken when more than this many entries were applied since the last one. */
  readonly snapshotCount: number;
  /** Replaces `snapshotCount` while the cluster version is 3.6 or later. */
  readonly snapshotCountSince36?: number;
  /** How many entries before a snapshot stay in memory for slow followers. */
  readonly snapshotCatchUpEntries: number;
  readonly connections: PeerConnections;
  readonly applyMeter?: ApplyMeter;
  readonly logger: RaftLogger;
  /** Returns a uniformly distributed integer in `[0, limit)`. */
  readonly random: (limit: number) => number;
}

/** The settings and the initial state. The replica keeps no reference to this object. */
export interface ReplicaOptions extends ReplicaSettings {
  readonly stored: StoredState;
  /** Must be at least as recent as the stored snapshot. */
  readonly v3: V3Machine;
  /** The members known from bootstrap. Empty on a restart. */
  readonly initialMembers: readonly Member[];
  readonly now: Now;
}
