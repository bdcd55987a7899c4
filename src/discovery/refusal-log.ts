/** The latest refused registrations of each token. They are kept in memory only, so a restart clears them. */
import { LRUCache } from "lru-cache";
import { truncate } from "../lib/truncate.ts";
import type { Cluster } from "./cluster.ts";
import { NAME_LENGTH_MAX } from "./member-value.ts";
import type { RegisterRequest } from "./requests.ts";

/** Refusals kept for one token. A further refusal replaces the oldest. */
const PER_TOKEN_MAX = 10;
/** Refusals kept for all tokens, about 10 MB at most. Beyond that, the least recently used token loses its list. */
const TOTAL_MAX = 4000;
/** Longer reasons are cut, because a reason can quote the request. */
const REASON_LENGTH_MAX = 1000;

export interface RefusedRegistration {
  /** Milliseconds since 1970. */
  readonly time: number;
  /** Empty if the value contained no name. */
  readonly name: string;
  readonly address: string;
  readonly reason: string;
}

export interface KeyedRefusal extends RefusedRegistration {
  /** Identifies one life of a token. */
  readonly key: string;
}

export class RefusalLog {
  readonly #lists = new LRUCache<string, readonly RefusedRegistration[]>({
    maxSize: TOTAL_MAX,
    sizeCalculation: (list) => list.length,
  });
  readonly #onAdd: ((refusal: KeyedRefusal) => void) | undefined;

  constructor(onAdd?: (refusal: KeyedRefusal) => void) {
    this.#onAdd = onAdd;
  }

  add(cluster: Cluster, { value, from }: RegisterRequest, reason: string, time: number): void {
    // A substring keeps the whole request in memory. Its clone does not.
    const refusal = structuredClone({
      key: keyOf(cluster),
      time,
      name: printable(value.slice(0, Math.max(0, value.indexOf("="))), NAME_LENGTH_MAX),
      address: from,
      reason: printable(reason, REASON_LENGTH_MAX),
    });
    this.keep(refusal);
    this.#onAdd?.(refusal);
  }

  /** Also takes the refusals of other front ends, which may arrive late. */
  keep({ key, ...refusal }: KeyedRefusal): void {
    const list = [...(this.#lists.get(key) ?? []), refusal].toSorted((a, b) => a.time - b.time);
    this.#lists.set(key, list.slice(-PER_TOKEN_MAX));
  }

  /** Returns the refusals of a cluster, oldest first. */
  of(cluster: Cluster): readonly RefusedRegistration[] {
    return this.#lists.get(keyOf(cluster)) ?? [];
  }
}

/** The key includes the creation index, so that a custom token that is created again starts with an empty list. */
function keyOf({ token, createdIndex }: Cluster): string {
  return `${createdIndex} ${token}`;
}

/** Refused input has passed no validation, and tools print it to terminals. */
function printable(text: string, lengthMax: number): string {
  return truncate(text, lengthMax).replaceAll(/\p{C}/gu, "\uFFFD");
}
