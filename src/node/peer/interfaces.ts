/**
 * The interfaces between a node and the peer protocol (etcd `rafthttp`). Messages go out through `PeerTransport` and
 * come in through `PeerSink`.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import type { ConnectTls } from "#net/client/dial.ts";
import type { Message } from "#raft/message.ts";
import type { DatabaseFormat } from "./snapshot-format.ts";
import type { PeerStats } from "./stats.ts";

export interface PeerSink {
  /** Receives a decoded message within the size limits. The Raft core validates its content. */
  deliver(m: Message): void;
  isRemoved(id: bigint): boolean;
  reportUnreachable(id: bigint): void;
  reportSnapshot(id: bigint, result: "finished" | "failed"): void;
  /** A peer reported that this member was removed from the cluster (410). */
  reportSelfRemoved(): void;
  /**
   * Stores the v3 data of an incoming snapshot before its message is delivered.
   * @param body Each chunk is valid only until the next one is requested.
   * @throws EnvironmentError, which is reported to the sender.
   */
  saveDatabase(snapshotIndex: number, body: AsyncIterable<Uint8Array>, format: DatabaseFormat): Promise<void>;
  /** The applied membership. Every Raft request carries this member's peer URLs from it. */
  readonly members: readonly Member[];
}

/**
 * Produces the v3 data of a snapshot as a bbolt file, or as an SQLite file if `offerSqlite` has returned true.
 * A chunk is no longer needed once the next one is requested.
 * @param offerSqlite Asks the recipient. Call it at most once, and before the first chunk.
 */
export type ReadDatabase = (offerSqlite: () => Promise<boolean>) => AsyncIterable<Uint8Array>;

export interface PeerTransportOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Sent as `X-Server-Version`. The default is `ETCD_VERSION`. */
  readonly version?: string;
  /** The advertised peer URLs, which are used until this member appears in `sink.members`. */
  readonly peerUrls: readonly string[];
  readonly sink: PeerSink;
  /** Needed only for https URLs. */
  readonly tls: ConnectTls | undefined;
  /** etcd uses one second plus the election timeout. */
  readonly dialTimeoutMs: number;
  /** `--raft-read-timeout`: a connection that is silent for this long is broken. The default is 5,000. */
  readonly readTimeoutMs?: number;
  /** `--raft-write-timeout`: the longest time that a write may stall. The default is 5,000. */
  readonly writeTimeoutMs?: number;
  /**
   * A larger incoming message closes its connection. It must cover the largest request that any member accepts. The
   * default is 64 MiB.
   */
  readonly messageBytesMax?: number;
  readonly stats: PeerStats;
  readonly logger: Logger;
}

/** The result of a promotion that a follower forwarded to the leader. */
export type PromoteResult =
  | { readonly type: "promoted"; readonly members: readonly Member[] }
  | { readonly type: "idNotFound" }
  | { readonly type: "notLearner" }
  | { readonly type: "learnerNotReady" }
  | { readonly type: "failed"; readonly message: string };

/** The lease is unknown, the member is not the leader, or it has not applied all committed entries. */
export type LeaseRejection = "notFound" | "notPrimary" | "behind";

/** `ttl` is the remaining time in seconds. */
export type LeaseRenewal =
  { readonly type: "renewed"; readonly ttl: number } | { readonly type: LeaseRejection };

/** `keys` is unordered, and empty unless requested. Times are in seconds. */
export type LeaseState =
  | {
      readonly type: "found";
      readonly ttl: number;
      readonly grantedTtl: number;
      readonly keys: readonly Uint8Array[];
    }
  | { readonly type: LeaseRejection };

/** Serves the lease requests that followers forward. Neither method rejects. */
export interface LeaseKeeper {
  renew(id: bigint): Promise<LeaseRenewal>;
  timeToLive(id: bigint, withKeys: boolean): Promise<LeaseState>;
}

/** A member's hash of its keyspace. */
export type KeyspaceHash =
  | {
      readonly type: "hash";
      /** The member's current revision. */
      readonly revision: number;
      readonly hash: number;
      /** -1 if the member has never compacted. */
      readonly compactRevision: number;
    }
  | { readonly type: "compacted" | "futureRevision" };

/** The status that a member reports about itself, for other members' status pages. */
export interface PeerReport {
  /** The member's etcd release. For a quorate node, it is the release that the node presents to clients. */
  readonly etcd: string | undefined;
  /** The member's quorate version. Undefined for a real etcd. */
  readonly quorate?: string | undefined;
  /** How many committed entries each member is behind, by member ID in hex. Only the leader knows this. */
  readonly lags: Readonly<Record<string, number>>;
}

export interface PeerHandlerOptions {
  /** `PeerTransport`, which serves `/raft`. */
  readonly transport: { handle(request: IncomingMessage, response: ServerResponse): boolean };
  readonly clusterId: bigint;
  readonly members: () => readonly Member[];
  /** The version from which the leader derives the cluster version. The default is `ETCD_VERSION`. */
  readonly serverVersion?: () => string;
  /** `3.5.0`; undefined until the cluster has agreed on one. */
  readonly clusterVersion: () => string | undefined;
  /** `POST /members/promote/ID`. Never rejects. */
  readonly promote: (id: bigint) => Promise<PromoteResult>;
  /** `GET /downgrade/enabled` */
  readonly isDowngrading: () => boolean;
  /** `GET /quorate/status`. If this is absent, the path returns 404, as it does in etcd. */
  readonly report?: () => PeerReport;
  /** `POST /leases`, `POST /leases/internal` */
  readonly leases: LeaseKeeper;
  /** `GET /members/hashkv`. Revision 0 means the current revision. @throws EnvironmentError */
  readonly hashKv: (revision: number) => Promise<KeyspaceHash>;
  readonly logger: Logger;
}
