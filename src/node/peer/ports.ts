/**
 * The two sides of the wire between members (etcd `rafthttp`). The node holds a `PeerTransport` and gives it a
 * `PeerSink`: messages go out through the one and come in through the other.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "../../lib/logger.ts";
import type { ConnectTls } from "../../wire/net/dial.ts";
import type { Member } from "../membership/member.ts";
import type { Message } from "../raft/message.ts";
import type { PeerStats } from "./stats.ts";

export interface PeerTransport {
  /**
   * Hands messages over, never blocks, and drops what cannot leave (the sink is told). Messages to 0, and of types
   * that have no place on the wire, are skipped. A snapshot goes by `sendSnapshot`.
   */
  send(messages: readonly Message[]): void;
  /**
   * Sends a snapshot in its own request and reports its end to the sink.
   * @param database The v3 part (a bbolt file), made when the transfer begins.
   */
  sendSnapshot(m: Message, database: () => AsyncIterable<Uint8Array>): void;
  /** A member that is known only to be answered, until it is added: one that is not in the applied configuration yet. */
  addRemote(id: bigint, peerUrls: readonly string[]): void;
  addPeer(id: bigint, peerUrls: readonly string[]): void;
  updatePeer(id: bigint, peerUrls: readonly string[]): void;
  /** Its id is refused from now on (410), by `PeerSink.isRemoved`. */
  removePeer(id: bigint): void;
  /** Before the members of an installed snapshot are added again. */
  removeAllPeers(): void;
  /** Milliseconds of `performance.now()` since when a connection to the peer works; undefined: none does. */
  activeSince(id: bigint): number | undefined;
  /** Snapshots on their way, and those that ended less than 30 s ago: the log is not compacted meanwhile. */
  readonly snapshotsInFlight: number;
  /** What comes in on the listeners for peers; false: not a path of this room's (`/members`, `/version` …). */
  handle(request: IncomingMessage, response: ServerResponse): boolean;
  /** Ends all connections; what is still queued is dropped. */
  close(): Promise<void>;
}

export interface PeerSink {
  /** A message of another member, decoded and in its bounds; the core decides what it is worth. */
  deliver(m: Message): void;
  isRemoved(id: bigint): boolean;
  reportUnreachable(id: bigint): void;
  reportSnapshot(id: bigint, result: "finished" | "failed"): void;
  /** A peer says that this very member was removed from the cluster (410). */
  removedSelf(): void;
  /**
   * Keeps the v3 part of a snapshot that is coming in, before its message is delivered.
   * @throws EnvironmentError, which the sender is told.
   */
  saveDatabase(snapshotIndex: number, body: AsyncIterable<Uint8Array>): Promise<void>;
  /** As far as this member has applied the log: where it is itself is what it tells the others in every request. */
  readonly members: readonly Member[];
}

/** What `createPeerTransport` (`transport.ts`) has to be told. */
export interface PeerTransportOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** This member's own advertised ones, which the others are told until the cluster knows it. */
  readonly peerUrls: readonly string[];
  readonly sink: PeerSink;
  /** Undefined: no member has an https URL. */
  readonly tls: ConnectTls | undefined;
  /** etcd's is a second and the election timeout. */
  readonly dialTimeoutMs: number;
  /** Silence after which a connection counts as broken; at least 5,000 (`--raft-read-timeout`). 5,000 without. */
  readonly readTimeoutMs?: number;
  /** Time in which a write must have been taken; at least 5,000 (`--raft-write-timeout`). 5,000 without. */
  readonly writeTimeoutMs?: number;
  /**
   * Bound on one message that comes in; what announces more ends its connection. At least what the largest request
   * needs, on the member that allows the largest. 64 MiB without.
   */
  readonly messageBytesMax?: number;
  readonly stats: PeerStats;
  readonly logger: Logger;
}

/** What became of a promotion that another member asked this one, as the leader, to carry out. */
export type PromoteResult =
  | { readonly type: "promoted"; readonly members: readonly Member[] }
  | { readonly type: "idNotFound" }
  | { readonly type: "notLearner" }
  | { readonly type: "learnerNotReady" }
  | { readonly type: "failed"; readonly message: string };

/** Why a member does not say how long a lease lives: it has none of that id, does not lead, or lags behind the log. */
export type LeaseRefusal = "notFound" | "notPrimary" | "behind";

/** Seconds that a lease lives for from now on. */
export type LeaseRenewal =
  | { readonly type: "renewed"; readonly ttl: number }
  | { readonly type: LeaseRefusal };

/** `keys` are there if they were asked for, in no order. Times are seconds. */
export type LeaseState =
  | {
      readonly type: "found";
      readonly ttl: number;
      readonly grantedTtl: number;
      readonly keys: readonly Uint8Array[];
    }
  | { readonly type: LeaseRefusal };

/** Leases, for members that do not lead. Neither rejects. */
export interface LeaseKeeper {
  renew(id: bigint): Promise<LeaseRenewal>;
  timeToLive(id: bigint, withKeys: boolean): Promise<LeaseState>;
}

/** A member's hash of its keyspace. */
export type KeyspaceHash =
  | {
      readonly type: "hash";
      /** The current one of the member. */
      readonly revision: number;
      readonly hash: number;
      /** -1: it has never compacted. */
      readonly compactRevision: number;
    }
  | { readonly type: "compacted" | "futureRevision" };

/** What `createPeerHandler` (`peer-handler.ts`) serves on the listeners for peers, beside the transport. */
export interface PeerHandlerOptions {
  readonly transport: Pick<PeerTransport, "handle">;
  readonly clusterId: bigint;
  readonly members: () => readonly Member[];
  /** `3.5.0`; undefined until the cluster has agreed on one. */
  readonly clusterVersion: () => string | undefined;
  /** `POST /members/promote/ID`. Never rejects. */
  readonly promote: (id: bigint) => Promise<PromoteResult>;
  /** `GET /downgrade/enabled` */
  readonly isDowngrading: () => boolean;
  /** `POST /leases`, `POST /leases/internal` */
  readonly leases: LeaseKeeper;
  /** `GET /members/hashkv`. @param revision 0: the current one. @throws EnvironmentError */
  readonly hashKv: (revision: number) => Promise<KeyspaceHash>;
  readonly logger: Logger;
}
