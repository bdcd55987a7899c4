/** Replaces a token's record with compare-and-swap, and finds out whether that happened even if the response is lost. */

import type { Token } from "#discovery/rules/cluster.ts";
import { rejectTakenDomain } from "#discovery/rules/create-cluster.ts";
import { rejectUsedKey } from "#discovery/rules/idempotency.ts";
import type { Txn, TxnCondition, TxnOperation, TxnResult } from "#etcd-api/client/keyspace.ts";
import { hasCode, toError } from "#lib/errors.ts";
import { type StoreError, UNREACHABLE } from "../store.ts";
import { BATCH_BYTES_MAX, Batcher } from "./batcher.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { isUncertain, type StoreLink } from "./store-link.ts";
import { backOff } from "./timers.ts";
import { FORMAT, getEntryCluster, type TokenEntry } from "./token-entry.ts";
import type { EtcdTokenReader, TokenVersion } from "./token-reader.ts";

/** A record lists the last write of at most this many front ends. Beyond that, the oldest entry is dropped. */
const WRITERS_MAX = 32;
/** Two batches keep etcd's disk busy while responses are sent. More would only make the batches smaller. */
const BATCHES_IN_FLIGHT_MAX = 2;

export interface Swap {
  readonly token: Token;
  readonly base: TokenVersion;
  readonly next: Pick<TokenEntry, "state" | "index">;
  /** Further conditions on which `next` was decided. */
  readonly guards: readonly TxnCondition[];
  /** Whether a request still waits for the outcome. */
  readonly isWanted: () => boolean;
}

interface SendResult {
  readonly result: TxnResult & { error?: Error };
  readonly wasRepeated: boolean;
}

export class TokenSwapper {
  readonly #link: StoreLink;
  readonly #reader: EtcdTokenReader;
  readonly #batcher: Batcher<{ token: Token; txn: Txn }, TxnResult>;
  readonly #writer: string;
  /** The idempotency hashes that are being written in a shared batch. */
  readonly #batchedHashes = new Set<string>();
  #writes = 0;

  /** @param id Identifies this front end's process, and changes with each restart. */
  constructor(id: string, link: StoreLink, reader: EtcdTokenReader, feed: ChangeFeed) {
    this.#writer = `${id}.`;
    this.#link = link;
    this.#reader = reader;
    this.#batcher = new Batcher(link, {
      inFlightMax: BATCHES_IN_FLIGHT_MAX,
      send: async (swaps) => {
        // Each swap is a nested transaction, so that one conflict does not fail the others.
        const success = swaps.map(({ txn }): TxnOperation => ({ type: "txn", ...txn }));
        const tokens = JSON.stringify(swaps.map(({ token }) => token));
        success.push({ type: "put", key: link.layout.updated, value: tokens });
        const { nested, revision } = await link.write({ compare: [], success });
        await feed.waitFor(revision);
        return nested;
      },
    });
  }

  /**
   * Replaces a token's record. Swaps of one token must not overlap.
   * @returns undefined if the record was stored. Otherwise it never will be, and the result is the current version.
   * @throws StoreError registry_uncertain if the outcome is unknown. After any other error, nothing was stored.
   * @throws RefusedError domain_taken, idempotency_key_used.
   */
  async swap(swap: Swap): Promise<TokenVersion | undefined> {
    const { token, base, next } = swap;
    this.#writes++;
    const write = this.#writer + this.#writes;
    const others = base.entry?.writes.filter((other) => !other.startsWith(this.#writer)) ?? [];
    const entry: TokenEntry = {
      ...base.entry,
      format: FORMAT,
      ...next,
      writes: [...others, write].slice(-WRITERS_MAX),
    };
    const { txn, value, weight, claim, hash } = this.#prepare(swap, entry);
    const { result, wasRepeated } = await (hash === undefined
      ? this.#send(swap, txn, weight)
      : this.#sendWithHash(swap, txn, weight, hash));
    const { succeeded, revision, ranges } = result;
    // New tokens are not cached, so that a flood of them does not evict the clusters in use.
    if (succeeded && base.entry === undefined) return undefined;
    const pair = succeeded ? { modRevision: revision, value } : ranges[0]?.pairs[0];
    const current = this.#reader.decode(token, pair, revision);
    // The watch has usually cached this version already.
    if (base.entry !== undefined) this.#reader.remember(token, current);
    if (succeeded || current.entry?.writes.includes(write) === true) return undefined;
    if (wasRepeated && !wasNeverApplied(base, current)) throw this.createUncertainError();
    if (result.error !== undefined) throw result.error;
    if (current.modRevision === base.modRevision) {
      if (claim !== undefined && ranges[1]?.count === 1) rejectTakenDomain(claim);
      if (hash !== undefined && ranges.at(-1)?.count === 1) rejectUsedKey();
    }
    this.#link.metrics.conflicts.inc();
    return current;
  }

  createUncertainError(): StoreError {
    return this.#link.createError(
      "registry_uncertain",
      "its etcd cluster did not confirm the change, which may still take effect",
      { advice: "try again" },
    );
  }

  #prepare(
    { token, base, guards }: Swap,
    entry: TokenEntry,
  ): { txn: Txn; value: string; weight: number; claim: string | undefined; hash: string | undefined } {
    const { layout } = this.#link;
    const before = getEntryCluster(base.entry);
    const after = getEntryCluster(entry);
    const success = layout.buildOperations(token, base.entry, entry);
    const value = success[0]?.type === "put" ? success[0].value : "";
    const valueBytes = Buffer.byteLength(value);
    const movesDomain = before?.settings.domain !== after?.settings.domain;
    const claim = movesDomain ? after?.settings.domain : undefined;
    const compare = [{ key: layout.tokenKey(token), modRevision: base.modRevision }];
    if (claim !== undefined) compare.push({ key: layout.domainKey(claim), modRevision: 0 });
    const hash = base.entry === undefined ? after?.idempotencyHash : undefined;
    if (hash !== undefined) compare.push({ key: layout.idempotencyKey(hash), modRevision: 0 });
    const failure = compare.map(({ key }): TxnOperation => ({ type: "range", key }));
    // etcd rejects a transaction that writes one key twice, so a change to a domain gets a batch of its own.
    const weight = movesDomain ? BATCH_BYTES_MAX : valueBytes;
    return {
      txn: { compare: [...compare, ...guards], success, failure },
      value,
      weight,
      claim,
      hash,
    };
  }

  /**
   * Sends a swap that claims an idempotency hash. One batch must not write a hash twice, so a concurrent request with
   * the same key gets a batch of its own.
   */
  #sendWithHash(swap: Swap, txn: Txn, weight: number, hash: string): Promise<SendResult> {
    if (this.#batchedHashes.has(hash)) return this.#send(swap, txn, BATCH_BYTES_MAX);
    this.#batchedHashes.add(hash);
    return this.#send(swap, txn, weight).finally(() => this.#batchedHashes.delete(hash));
  }

  /**
   * Sends a transaction, and repeats it unchanged if its response is lost. At most one copy can pass the comparison, so
   * a copy that arrives after the token has changed does nothing.
   */
  async #send({ token, isWanted }: Swap, txn: Txn, weight: number): Promise<SendResult> {
    const link = this.#link;
    for (let wasRepeated = false; ; wasRepeated = true) {
      try {
        return { result: await this.#batcher.add({ token, txn }, weight), wasRepeated };
      } catch (error) {
        if (!wasRepeated && !isUncertain(error)) throw error;
        if (!wasRepeated && hasCode(error, "registry_full"))
          return {
            result: {
              ...(await this.#lookUp(link.layout.tokenKey(token))),
              error: toError(error),
            },
            wasRepeated,
          };
        if (!hasCode(error, UNREACHABLE)) throw this.createUncertainError();
      }
      await backOff(link.timers);
      if (!isWanted()) throw this.createUncertainError();
      link.metrics.retries.inc();
    }
  }

  /**
   * Reads the key to find out whether a write was applied. etcd applies the write that exceeds its quota but still
   * reports an error, and after that only reads work.
   */
  async #lookUp(key: string): Promise<TxnResult> {
    try {
      return { ...(await this.#link.readAll([{ key }])), succeeded: false };
    } catch {
      throw this.createUncertainError();
    }
  }
}

/**
 * Returns whether it is certain that a write on top of `base` was never applied, and never can be. The caller has
 * already checked that `current` does not list the write.
 */
function wasNeverApplied(base: TokenVersion, current: TokenVersion): boolean {
  // The token is unchanged, so another key failed the comparison. A delayed copy could still succeed once the domain is
  // free.
  if (current.modRevision === base.modRevision) return false;
  // A deleted token may have been forgotten since, together with its list of writes.
  const before = getEntryCluster(base.entry);
  if (before !== undefined && before.createdIndex !== getEntryCluster(current.entry)?.createdIndex)
    return false;
  // The oldest entries are dropped first. As long as an entry from before the write remains, the write's own entry
  // cannot have been dropped.
  const writes = current.entry?.writes ?? [];
  return writes.length < WRITERS_MAX || writes.some((write) => base.entry?.writes.includes(write));
}
