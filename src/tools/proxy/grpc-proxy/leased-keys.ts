/**
 * Keys that this proxy owns, by the protocol of `leasing.ts`: nobody else writes them without asking, so what they are can
 * be said here. What was read while one of our own writes was under way may be older than that write, and is not kept.
 * Pure: the time is an argument. Source: etcd `client/v3/leasing/cache.go`, which waits for such writes instead, and
 * forgets that a key with a lease of its own ends by itself.
 */
import { latin1Of } from "../../../lib/latin1.ts";
import { holdsFor, holdsWithout } from "../../../node/state/mvcc/compare.ts";
import { checkSort, passes } from "../../../node/state/mvcc/range.ts";
import { type KeyValue, newKeyValue } from "../../../wire/proto/gen/kv.ts";
import {
  type Compare,
  newRangeResponse,
  newResponseHeader,
  newResponseOp,
  newTxnResponse,
  type PutRequest,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { type KeyRange, keyRangeOf } from "../../../wire/proto/key-range.ts";
import { EMPTY_BYTES } from "../../../wire/proto/wire.ts";
import type { Keys } from "./namespace.ts";

/** `kv` is undefined where there is no such key. */
interface Known {
  readonly kv: KeyValue | undefined;
}

interface Leased {
  readonly key: string;
  /** The ownership key was made by then, and is ours since; 0: it has been asked for. */
  revision: number;
  /** While it is asked for: when it was taken away again. */
  lostAt: number;
  known: Known | undefined;
  /** Our own ones that are under way. */
  writes: number;
  /** Changes when one of them begins, and when it ends. */
  generation: number;
}

/** What is known while a read is under way: see `LeasedKeys.learn`. */
export interface Reading {
  readonly leased: Leased;
  readonly generation: number;
}

/** An own write that is under way: see `LeasedKeys.begin`. */
export interface Writing {
  readonly touched: readonly Touched[];
}

interface Touched {
  readonly leased: Leased;
  readonly generation: number;
  readonly before: Known | undefined;
  /** The write is on the ownership key, which is only a key. */
  readonly takesOwnership: boolean;
}

/** To be given back. */
export interface GivenUp {
  readonly key: string;
  readonly revision: number;
}

/** Beyond these, the key that was not read for the longest time is given back. */
const KEYS_MAX = 10_000;
const BYTES_MAX = 64 * 1024 * 1024;
/** Who had to give a key back does not ask for it again at once: somebody else writes it. etcd's `revokeBackoff`. */
const BACKOFF_MS = 2000;

export class LeasedKeys {
  readonly #prefix: string;
  /** In the order of their last use. */
  readonly #leased = new Map<string, Leased>();
  /** When it was taken from its owner, by key. */
  readonly #lostAt = new Map<string, number>();
  /** How often they are being given back at the moment. */
  readonly #returning = new Map<string, number>();
  #bytes = 0;

  /** @param prefix Of ownership keys, one character a byte. */
  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** 0: not ours. */
  revisionOf(key: string): number {
    return this.#leased.get(key)?.revision ?? 0;
  }

  // ---- Answers

  /** @returns undefined where a member has to be asked. @throws RpcError invalidSortOption */
  range(request: RangeRequest, header: ResponseHeader | undefined): RangeResponse | undefined {
    const known = this.#known(request);
    return known && answerTo(request, known.kv, header);
  }

  /** A transaction that only reads what is known here. @returns undefined as above. */
  txn({ compare, success, failure }: TxnRequest, header: ResponseHeader): TxnResponse | undefined {
    let succeeded = true;
    for (const each of compare) {
      const known = this.#knownOf(each.key, each.rangeEnd);
      if (known === undefined) return undefined;
      succeeded &&= holds(each, known);
    }
    const responses: ResponseOp[] = [];
    const inside = newResponseHeader({ revision: header.revision });
    for (const { requestRange } of succeeded ? success : failure) {
      const responseRange = requestRange && this.range(requestRange, inside);
      if (responseRange === undefined) return undefined;
      responses.push(newResponseOp({ responseRange }));
    }
    return newTxnResponse({ header, succeeded, responses });
  }

  #known({ key, rangeEnd, revision }: RangeRequest): Known | undefined {
    return revision === 0 ? this.#knownOf(key, rangeEnd) : undefined;
  }

  #knownOf(key: Uint8Array, rangeEnd: Uint8Array): Known | undefined {
    if (rangeEnd.length > 0) return undefined;
    const name = latin1Of(key);
    const leased = this.#leased.get(name);
    if (leased?.known === undefined) return undefined;
    this.#leased.delete(name);
    this.#leased.set(name, leased);
    return leased.known;
  }

  // ---- Ownership

  /** Whether it may be asked for now: it is not ours, nor asked for, nor on its way back, and was not taken just now. */
  mayAcquire(key: string, now: number): boolean {
    const lostAt = this.#lostAt.get(key) ?? Number.NEGATIVE_INFINITY;
    return !this.#leased.has(key) && !this.#returning.has(key) && now - lostAt > BACKOFF_MS;
  }

  /** The ownership of a key is asked for. */
  ask(key: string): Reading {
    const leased: Leased = { key, revision: 0, lostAt: 0, known: undefined, writes: 0, generation: 0 };
    this.#leased.set(key, leased);
    return { leased, generation: 0 };
  }

  /** It is somebody else's, or nobody knows. */
  forget({ leased }: Reading): void {
    if (this.#has(leased)) this.#drop(leased);
  }

  /** It is ours from `revision` on, when the key was `kv`. @returns keys that have to be given back for it. */
  own(reading: Reading, revision: number, kv: KeyValue | undefined): readonly GivenUp[] {
    const { leased } = reading;
    if (!this.#has(leased)) return [];
    if (leased.lostAt > revision) {
      this.#drop(leased);
      return [];
    }
    leased.revision = revision;
    return this.learn(reading, kv);
  }

  /** A key of ours is about to be read. @returns undefined where it is not ours. */
  read(key: string): Reading | undefined {
    const leased = this.#leased.get(key);
    return leased === undefined || leased.revision === 0
      ? undefined
      : { leased, generation: leased.generation };
  }

  /** It was read. @returns keys that have to be given back for it. */
  learn({ leased, generation }: Reading, kv: KeyValue | undefined): readonly GivenUp[] {
    // A key with a lease ends when that does, and nobody asks its owner.
    const isCurrent = this.#has(leased) && leased.generation === generation && leased.writes === 0;
    if (!isCurrent || (kv?.lease ?? 0n) !== 0n) return [];
    this.#know(leased, { kv: kv && newKeyValue({ ...kv, key: kv.key.slice(), value: kv.value.slice() }) });
    return this.#trim();
  }

  /** Somebody wants to write it, or has taken it away, at this revision. */
  lose(key: string, revision: number, now: number): void {
    this.#take(key, revision);
    this.#lostAt.delete(key);
    this.#lostAt.set(key, now);
    for (const [lost, at] of this.#lostAt) {
      if (now - at <= BACKOFF_MS) break;
      this.#lostAt.delete(lost);
    }
  }

  /** Its ownership key is being deleted, if it was made by that revision, from here to `returned`. */
  returning({ key, revision }: GivenUp): void {
    this.#take(key, revision + 1);
    this.#returning.set(key, (this.#returning.get(key) ?? 0) + 1);
  }

  returned(key: string): void {
    const times = this.#returning.get(key) ?? 0;
    if (times > 1) this.#returning.set(key, times - 1);
    else this.#returning.delete(key);
  }

  /** What was owned before this revision is not any more; what is asked for may turn out to be that. */
  #take(key: string, revision: number): void {
    const leased = this.#leased.get(key);
    if (leased?.revision === 0) leased.lostAt = Math.max(leased.lostAt, revision);
    else if (leased !== undefined && leased.revision < revision) this.#drop(leased);
  }

  /** All ownership is lost. */
  clear(): void {
    this.#leased.clear();
    this.#bytes = 0;
  }

  // ---- Own writes

  /** From here to `done` or `failed`, nothing is known of these keys. */
  begin(written: readonly Keys[]): Writing {
    const touched = new Map<string, Touched>();
    const touch = (key: string, takesOwnership: boolean): void => {
      const leased = this.#leased.get(key);
      if (leased === undefined || touched.has(key)) return;
      const { known: before } = leased;
      this.#know(leased, undefined);
      leased.writes++;
      touched.set(key, { leased, generation: ++leased.generation, before, takesOwnership });
    };
    for (const { key: first, rangeEnd } of written) {
      const range = keyRangeOf(first, rangeEnd);
      const { start, isSingle } = range;
      if (isSingle) {
        if (start.startsWith(this.#prefix)) touch(start.slice(this.#prefix.length), true);
        touch(start, false);
        continue;
      }
      for (const key of this.#leased.keys()) {
        const takesOwnership = isWithin(this.#prefix + key, range);
        if (takesOwnership || isWithin(key, range)) touch(key, takesOwnership);
      }
    }
    return { touched: [...touched.values()] };
  }

  /** @param after What became of a key; undefined: that is not known. */
  done({ touched }: Writing, after: ((before: Known) => Known | undefined) | undefined): void {
    for (const { leased, generation, before, takesOwnership } of touched) {
      const wasAlone = leased.generation === generation;
      leased.writes--;
      leased.generation++;
      if (!this.#has(leased)) continue;
      if (takesOwnership) this.#drop(leased);
      else if (wasAlone && before !== undefined) this.#know(leased, after?.(before));
    }
  }

  /** Nobody knows whether it was done, or will be. @returns keys to be given back, which keeps it from being done later. */
  failed({ touched }: Writing): readonly GivenUp[] {
    return touched.flatMap(({ leased }) => {
      const { key, revision } = leased;
      leased.writes--;
      if (!this.#has(leased)) return [];
      this.#drop(leased);
      return revision === 0 ? [] : [{ key, revision }];
    });
  }

  // ---- Room

  #know(leased: Leased, known: Known | undefined): void {
    this.#bytes += bytesOf(known) - bytesOf(leased.known);
    leased.known = known;
  }

  /** False of one that was lost, or given back, while something was under way. */
  #has(leased: Leased): boolean {
    return this.#leased.get(leased.key) === leased;
  }

  #drop(leased: Leased): void {
    this.#know(leased, undefined);
    this.#leased.delete(leased.key);
  }

  #trim(): readonly GivenUp[] {
    const given: GivenUp[] = [];
    for (const leased of this.#leased.values()) {
      if (this.#leased.size <= KEYS_MAX && this.#bytes <= BYTES_MAX) break;
      const { key, revision } = leased;
      if (revision === 0) continue;
      this.#drop(leased);
      given.push({ key, revision });
    }
    return given;
  }
}

/** What a put makes of a key that was known. */
export function afterPut(
  { key, value, lease, ignoreValue }: PutRequest,
  revision: number,
): (before: Known) => Known | undefined {
  return ({ kv }) => {
    if (lease !== 0n) return undefined;
    return {
      kv: newKeyValue({
        key: key.slice(),
        value: ignoreValue ? (kv?.value ?? EMPTY_BYTES) : value.slice(),
        createRevision: kv?.createRevision ?? revision,
        modRevision: revision,
        version: (kv?.version ?? 0) + 1,
      }),
    };
  };
}

export function afterDelete(): Known {
  return { kv: undefined };
}

/** The keys that a transaction may write, whichever way it goes. */
export function writtenBy({ success, failure }: Pick<TxnRequest, "success" | "failure">): readonly Keys[] {
  return [...success, ...failure].flatMap(
    ({ requestPut, requestDeleteRange, requestTxn }): readonly Keys[] => {
      if (requestPut !== undefined) return [{ key: requestPut.key, rangeEnd: EMPTY_BYTES }];
      if (requestDeleteRange !== undefined) return [requestDeleteRange];
      return requestTxn === undefined ? [] : writtenBy(requestTxn);
    },
  );
}

/** As a member answers, where the key is `kv`. @throws RpcError invalidSortOption */
export function answerTo(
  request: RangeRequest,
  kv: KeyValue | undefined,
  header: ResponseHeader | undefined,
): RangeResponse {
  checkSort(request);
  const count = kv === undefined ? 0 : 1;
  if (kv === undefined || request.countOnly || !passes(kv, request))
    return newRangeResponse({ header, count });
  return newRangeResponse({ header, count, kvs: [request.keysOnly ? { ...kv, value: EMPTY_BYTES } : kv] });
}

function holds(compare: Compare, { kv }: Known): boolean {
  return kv === undefined ? holdsWithout(compare) : holdsFor(compare, kv);
}

function isWithin(key: string, { start, end }: KeyRange): boolean {
  return key >= start && (end === undefined || key < end);
}

function bytesOf(known: Known | undefined): number {
  return known?.kv === undefined ? 0 : known.kv.key.length + known.kv.value.length;
}
