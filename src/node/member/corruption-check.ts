/**
 * Compares the members' keyspace hashes: at start-up, and periodically on the leader. Source: etcd
 * `server/etcdserver/corrupt.go`.
 */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { tryEachUrl } from "../bootstrap/try-each-url.ts";
import type { KeyspaceHash } from "../peer/interfaces.ts";
import type { CompactionHash, KeyspaceHashes } from "./maintenance/keyspace-hashes.ts";

export interface CorruptionCheckOptions {
  readonly memberId: bigint;
  readonly members: () => readonly Member[];
  readonly hashes: Pick<KeyspaceHashes, "at" | "compactionHashes">;
  /** @throws EnvironmentError */
  readonly fetchHash: (peerUrl: string, revision: number) => Promise<KeyspaceHash>;
  readonly linearize: () => Promise<void>;
  /** Raises the CORRUPT alarm for the whole cluster. */
  readonly raiseAlarm: () => void;
  /** Appears only in the log. `fetchHash` must enforce its own time limit. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}

type Hash = Extract<KeyspaceHash, { type: "hash" }>;

interface PeerHash {
  readonly id: bigint;
  readonly urls: readonly string[];
  /** Undefined if the peer did not respond. */
  readonly remote: KeyspaceHash | undefined;
}

export class CorruptionCheck {
  readonly #options: CorruptionCheckOptions;
  readonly #log: Logger;
  #checkedRevision = 0;

  constructor(options: CorruptionCheckOptions) {
    this.#options = options;
    this.#log = options.logger.child({ caller: "node/member/corruption-check" });
  }

  /**
   * Runs before the member serves clients. Skips peers whose hashes are not comparable.
   * @param members The members known before the log is replayed.
   * @throws EnvironmentError corrupt if a peer has different data at the same revision.
   */
  async checkAtStart(members: readonly Member[]): Promise<void> {
    const self = formatId(this.#options.memberId);
    this.#log.info(
      { "local-member-id": self, timeout: `${this.#options.timeoutMs / 1_000}s` },
      "starting initial corruption check",
    );
    const own = await this.#getOwnHash();
    let mismatches = 0;
    for (const { id, urls, remote } of await this.#fetchPeerHashes(own.revision, members)) {
      if (remote === undefined) continue;
      const fields = {
        "local-member-id": self,
        "local-member-revision": own.revision,
        "local-member-compact-revision": own.compactRevision,
        "local-member-hash": own.hash,
        "remote-peer-id": formatId(id),
        "remote-peer-endpoints": urls,
      };
      if (remote.type !== "hash") {
        this.#log.warn(fields, UNCOMPARED[remote.type]);
        continue;
      }
      if (remote.hash === own.hash) continue;
      const isComparable = remote.compactRevision === own.compactRevision;
      if (isComparable) mismatches += 1;
      this.#log.warn(
        {
          ...fields,
          "remote-peer-revision": remote.revision,
          "remote-peer-compact-revision": remote.compactRevision,
          "remote-peer-hash": remote.hash,
        },
        isComparable
          ? "found different hash values from remote peer"
          : "found different compact revision values from remote peer",
      );
    }
    if (mismatches > 0) {
      throw new EnvironmentError(
        "corrupt",
        `${self} found data inconsistency with peers: ${plural(mismatches, "peer has", "peers have")} different data at revision ${own.revision}`,
        {
          advice:
            "run `etcdctl endpoint hashkv --cluster` to find the member that differs, then remove it and add it again with an empty data directory",
        },
      );
    }
    this.#log.info({ "local-member-id": self }, "initial corruption checking passed; no corruption");
  }

  /** Compares the current hashes. Runs on the leader. @throws RpcError, EnvironmentError */
  async compareCurrentHashes(): Promise<void> {
    const first = await this.#getOwnHash();
    const peers = await this.#fetchPeerHashes(first.revision);
    await this.#options.linearize();
    const second = await this.#getOwnHash();
    let isCorrupt = false;
    if (
      second.hash !== first.hash &&
      second.revision === first.revision &&
      second.compactRevision === first.compactRevision
    ) {
      this.#log.warn(
        { "revision-1": first.revision, "hash-1": first.hash, "hash-2": second.hash },
        "found hash mismatch",
      );
      isCorrupt = true;
    }
    let checked = 0;
    for (const { id, remote } of peers) {
      if (remote?.type !== "hash") continue;
      checked += 1;
      const problem = describeInconsistency(remote, first, second);
      if (problem === undefined) continue;
      this.#log.warn(
        {
          "leader-revision": second.revision,
          "leader-compact-revision": second.compactRevision,
          "leader-hash": first.hash,
          "follower-revision": remote.revision,
          "follower-compact-revision": remote.compactRevision,
          "follower-hash": remote.hash,
          "follower-peer-id": formatId(id),
        },
        problem,
      );
      isCorrupt = true;
    }
    if (isCorrupt) this.#options.raiseAlarm();
    this.#log.info({ "number-of-peers-checked": checked }, "finished peer corruption check");
  }

  /** Compares the hashes recorded at compactions. Runs on the leader. Never rejects. */
  async compareCompactionHashes(): Promise<void> {
    this.#log.info(
      { "local-member-id": formatId(this.#options.memberId), timeout: `${this.#options.timeoutMs / 1_000}s` },
      "starting compact hash check",
    );
    const hashes = this.#options.hashes.compactionHashes
      .filter(({ revision }) => revision > this.#checkedRevision)
      .toReversed();
    let checked = 0;
    for (const hash of hashes) {
      checked += 1;
      if (await this.#compareCompactionHash(hash)) break;
    }
    this.#log.info({ "number-of-hashes-checked": checked }, "finished compaction hash check");
  }

  /** Compares one hash with those of the peers. Returns true if the result makes older hashes irrelevant. */
  async #compareCompactionHash(hash: CompactionHash): Promise<boolean> {
    const { revision } = hash;
    const peers = await this.#fetchPeerHashes(revision);
    if (peers.length === 0) return false;
    let equal = 0;
    for (const { id, remote } of peers) {
      if (remote?.type !== "hash" || remote.compactRevision !== hash.compactRevision) continue;
      if (remote.hash !== hash.hash) {
        this.#options.raiseAlarm();
        this.#log.error(
          {
            revision,
            "leader-compact-revision": hash.compactRevision,
            "leader-hash": hash.hash,
            "follower-compact-revision": remote.compactRevision,
            "follower-hash": remote.hash,
            "follower-peer-id": formatId(id),
          },
          "failed compaction hash check",
        );
        return true;
      }
      equal += 1;
      this.#log.info({ revision, "peer-id": formatId(id) }, "successfully checked hash on follower");
    }
    const fields = { "number-of-peers-checked": equal, "number-of-peers": peers.length, revision };
    if (equal === peers.length) {
      this.#log.info(fields, "successfully checked hash on whole cluster");
      this.#checkedRevision = Math.max(this.#checkedRevision, revision);
      return true;
    }
    this.#log.warn(fields, "skipped revision in compaction hash check; was not able to check all peers");
    return false;
  }

  async #getOwnHash(): Promise<Hash> {
    const hash = await this.#options.hashes.at(0);
    if (hash.type === "hash") return hash;
    throw new EnvironmentError("corrupt", `the local keyspace has no current revision: ${hash.type}`);
  }

  /** Fetches each peer's hash from the first of its URLs that responds. */
  #fetchPeerHashes(
    revision: number,
    members: readonly Member[] = this.#options.members(),
  ): Promise<readonly PeerHash[]> {
    const { memberId } = this.#options;
    const others = members.filter(({ id, peerUrls }) => id !== memberId && peerUrls.length > 0);
    return Promise.all(
      others.map(async ({ id, peerUrls }) => ({
        id,
        urls: peerUrls,
        remote: await this.#fetchFromPeer(peerUrls, revision),
      })),
    );
  }

  #fetchFromPeer(peerUrls: readonly string[], revision: number): Promise<KeyspaceHash | undefined> {
    const warn = (url: string, error: unknown): void =>
      this.#log.warn(
        {
          "local-member-id": formatId(this.#options.memberId),
          "requested-revision": revision,
          "remote-peer-endpoint": url,
          error: describeNetworkFailure(error),
        },
        "failed hash kv request",
      );
    return tryEachUrl(peerUrls, (url) => this.#options.fetchHash(url, revision), warn);
  }
}

const UNCOMPARED = {
  futureRevision: "cannot fetch hash from slow remote peer",
  compacted: "cannot fetch hash from remote peer; local member is behind",
} as const;

/** Describes an inconsistency between a follower and the leader, if any. A follower is never ahead. */
function describeInconsistency(remote: Hash, first: Hash, second: Hash): string | undefined {
  if (remote.revision > second.revision)
    return "revision from follower must be less than or equal to leader's";
  if (remote.compactRevision > second.compactRevision)
    return "compact revision from follower must be less than or equal to leader's";
  if (remote.compactRevision === first.compactRevision && remote.hash !== first.hash)
    return "same compact revision then hashes must match";
  return undefined;
}
