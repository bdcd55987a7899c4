/**
 * The work that a replica requests, as values. Pure: the driver (the engine or a simulator) owns the disk, the network
 * and the clients.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import type { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Response } from "#etcd-api/proto/v3-requests.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { Entry, HardState, Message, NodeId, Snapshot } from "#raft/message.ts";
import type { ApiErrorReason } from "./api-error.ts";

/** Writes are performed and reported in the order in which they were issued. */
export interface DiskWrite {
  /**
   * A snapshot from the leader. Store its file, then its WAL mark, then the fields below. Finally install its database
   * and pass that to `Replica.onWritten` (etcd `server/storage/storage.go`).
   */
  readonly snapshot: Snapshot | undefined;
  /** An entry replaces all stored entries at and after its index. */
  readonly entries: readonly Entry[];
  /** Written after the entries. Undefined if unchanged. */
  readonly hardState: HardState | undefined;
  /**
   * If true, call `Replica.onWritten` once this write and all earlier ones are durable. If false, write it in order but
   * do not report it: it holds only a commit index, which can be learned again.
   */
  readonly mustSync: boolean;
  /** The Raft messages that `Replica.onWritten` delivers. */
  readonly responses: readonly Message[];
}

/** The result of a local request. */
export type RequestOutcome =
  /** A v2 request was applied. `result` is undefined for internal requests. */
  | { readonly type: "applied"; readonly result: Event | V2Error | undefined }
  /** A v3 request was applied. */
  | { readonly type: "responded"; readonly response: V3Response }
  /** A v3 request was rejected. */
  | { readonly type: "rejected"; readonly error: RpcError }
  /** A membership change was applied. */
  | { readonly type: "changed" }
  /** A linearizable read may proceed. */
  | { readonly type: "readable" }
  /** `message` is etcd's text. A request that timed out may still be applied later. */
  | { readonly type: "failed"; readonly reason: ApiErrorReason; readonly message: string };

export interface TicketOutcome {
  /** The ticket that `Requests` returned. */
  readonly ticket: number;
  readonly outcome: RequestOutcome;
}

export type Effect =
  | { readonly type: "write"; readonly write: DiskWrite }
  /** These messages may be sent immediately. */
  | { readonly type: "send"; readonly messages: readonly Message[] }
  /** Send a snapshot to a peer, then call `Replica.reportSnapshot`. */
  | { readonly type: "sendSnapshot"; readonly message: Message; readonly index: number }
  /**
   * Concatenate the pieces, over any number of turns, then call `Replica.onSnapshotGathered`. Only one is in progress at
   * a time. If `isForPeers` is set, take a view of the backend now, while it is at `index`.
   */
  | {
      readonly type: "gatherSnapshot";
      readonly index: number;
      readonly pieces: Iterable<Uint8Array>;
      readonly isForPeers: boolean;
    }
  /** The peer snapshot at `index` will not be sent again. Transfers in progress continue. */
  | { readonly type: "dropSnapshot"; readonly index: number }
  /**
   * Make the backend durable, write the snapshot file and the WAL mark, then call `Replica.onSnapshotSaved`. Only one is
   * in progress at a time.
   */
  | { readonly type: "saveSnapshot"; readonly snapshot: Snapshot }
  /** Entries up to `index` are no longer needed on disk. */
  | { readonly type: "release"; readonly index: number }
  | { readonly type: "addPeer"; readonly id: NodeId; readonly peerUrls: readonly string[] }
  | { readonly type: "updatePeer"; readonly id: NodeId; readonly peerUrls: readonly string[] }
  | { readonly type: "removePeer"; readonly id: NodeId }
  /** The snapshot at `index` was installed. Drop all peer connections and connect to these members. */
  | { readonly type: "resetPeers"; readonly index: number; readonly members: readonly Member[] }
  | { readonly type: "answers"; readonly answers: readonly TicketOutcome[] }
  /** The leader changed. 0 means that no leader is known. */
  | { readonly type: "leader"; readonly leader: NodeId; readonly term: number; readonly isSelf: boolean }
  /** This member has published its name and client URLs and can serve clients. Emitted once. */
  | { readonly type: "published" }
  /** Fetch these members' versions, then call `Replica.onVersionsFetched`. */
  | { readonly type: "fetchVersions"; readonly members: readonly Member[] }
  | { readonly type: "clusterVersion"; readonly from: string | undefined; readonly to: string }
  /** This member must stop, because it is older than the cluster version. */
  | { readonly type: "versionTooLow"; readonly clusterVersion: string }
  /** Call `KeySpace.compactSlice` until `revision` is removed. `before` is the previous compact revision. */
  | { readonly type: "compact"; readonly revision: number; readonly before: number }
  /** This member was removed from the cluster and must stop. Emitted once. */
  | { readonly type: "removed" };
