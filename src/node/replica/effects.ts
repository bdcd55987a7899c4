/**
 * What a replica wants done, as values in the order in which they are to be done (`replica.ts`). Pure: whoever drives
 * the replica (the shell, or a simulation) owns the disk, the network and the clients.
 */

import type { RpcError } from "../../wire/proto/rpc-error.ts";
import type { V3Response } from "../../wire/proto/v3-requests.ts";
import type { Member } from "../membership/member.ts";
import type { Entry, HardState, Message, NodeId, Snapshot } from "../raft/message.ts";
import type { Event } from "../state/v2store/event.ts";
import type { V2Error } from "../state/v2store/v2-error.ts";
import type { ApiErrorReason } from "./api-error.ts";

/** One piece of work for the disk. Orders are carried out, and reported done, in the order in which they are given. */
export interface DiskOrder {
  /**
   * Received from the leader, in place of everything: its file first, then its mark in the log, then the fields below,
   * and at last the database that came with it is put in its place (etcd `server/storage/storage.go`), to be given with
   * the report.
   */
  readonly snapshot: Snapshot | undefined;
  /** To be appended: an entry replaces the stored one of its index, and all stored after it go. */
  readonly entries: readonly Entry[];
  /** After the entries. Undefined: unchanged. */
  readonly hardState: HardState | undefined;
  /**
   * True: to be reported by `Replica.written` when it, and all before it, is durable. False: not to be reported, nor to
   * be waited for (a commit index alone: it can be learned again); but to be written in its place.
   */
  readonly mustSync: boolean;
  /** The core's, for `Replica.written`. */
  readonly responses: readonly Message[];
}

/** What became of a request that this member was asked for. */
export type Outcome =
  /** Applied here; the tree may have refused it. Undefined where there is nothing to say (`applyRequest`). */
  | { readonly type: "applied"; readonly result: Event | V2Error | undefined }
  /** A request of the v3 API, applied here. */
  | { readonly type: "responded"; readonly response: V3Response }
  /** A request of the v3 API, which the state machines refused. */
  | { readonly type: "refused"; readonly error: RpcError }
  /** A membership change is in force here. */
  | { readonly type: "changed" }
  /** A linearizable read may read the tree now. */
  | { readonly type: "readable" }
  /** `message` is etcd's text. A request that timed out may still be applied later. */
  | { readonly type: "failed"; readonly reason: ApiErrorReason; readonly message: string };

export interface Answer {
  /** As `propose` and its like gave it. */
  readonly ticket: number;
  readonly outcome: Outcome;
}

export type Effect =
  | { readonly type: "write"; readonly order: DiskOrder }
  /** To other members; may leave at once. */
  | { readonly type: "send"; readonly messages: readonly Message[] }
  /** A snapshot for a member that lacks what is compacted; `Replica.reportSnapshot` says what became of it. */
  | { readonly type: "sendSnapshot"; readonly message: Message }
  /**
   * The applied tree is to be put together from these pieces, in as many turns as it takes, and given back by
   * `Replica.snapshotGathered`. One at a time. One for peers is of `index`, and so has to be the database that is sent
   * with it: the backend is there now.
   */
  | {
      readonly type: "gatherSnapshot";
      readonly index: number;
      readonly pieces: Iterable<Uint8Array>;
      readonly isForPeers: boolean;
    }
  /** One for peers, of `index`, will not be sent any more; what is on its way goes on. */
  | { readonly type: "dropSnapshot"; readonly index: number }
  /**
   * To be kept: the backend made durable, then the file, and then the mark in the log; answered by
   * `Replica.snapshotSaved`. One at a time.
   */
  | { readonly type: "saveSnapshot"; readonly snapshot: Snapshot }
  /** Entries up to `index` are needed on disk no longer. */
  | { readonly type: "release"; readonly index: number }
  | { readonly type: "addPeer"; readonly id: NodeId; readonly peerUrls: readonly string[] }
  | { readonly type: "updatePeer"; readonly id: NodeId; readonly peerUrls: readonly string[] }
  | { readonly type: "removePeer"; readonly id: NodeId }
  /** The tree was replaced by the snapshot of `index`: all connections are made anew, to these members. */
  | { readonly type: "resetPeers"; readonly index: number; readonly members: readonly Member[] }
  | { readonly type: "answers"; readonly answers: readonly Answer[] }
  /** Another leader, or none (0). */
  | { readonly type: "leader"; readonly leader: NodeId; readonly term: number; readonly isSelf: boolean }
  /** The cluster knows this member's name and client URLs: clients may come. Once. */
  | { readonly type: "published" }
  /** The leader wants to know what versions the others have: `Replica.versionsSeen`. */
  | { readonly type: "fetchVersions"; readonly members: readonly Member[] }
  | { readonly type: "clusterVersion"; readonly from: string | undefined; readonly to: string }
  /** This member's version is below the cluster's: it must not go on. */
  | { readonly type: "versionTooLow"; readonly clusterVersion: string }
  /**
   * `revision` was compacted, after `before`, and is to be removed bit by bit: `Replica.compactSlice`, until there is
   * nothing left.
   */
  | { readonly type: "compact"; readonly revision: number; readonly before: number }
  /** This member was removed from the cluster: it has to stop. Once. */
  | { readonly type: "removed" };
