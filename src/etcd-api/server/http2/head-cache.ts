/**
 * Decodes header blocks into request heads, with a cache. A client sends the same blocks repeatedly, and their meaning
 * stays the same until the HPACK table changes. Pure.
 */

import { FNV_OFFSET_BASIS, fnvFinish, fnvStep } from "#lib/bytes/fnv.ts";
import { ORDINARY_HEAD_BYTES } from "#net/server/header-size.ts";
import { parseRequestHead, type RequestHead } from "../request-head.ts";
import { HpackDecoder } from "./hpack-decoder.ts";

/** The size of the cache. It must be a power of two. */
const SLOTS = 64;
/** Longer blocks rarely repeat and are not cached. */
const BLOCK_BYTES_MAX = 128;
/** The cache is emptied when it has this many heads. A client uses only a few methods at a time. */
const HEADS_MAX = 16;

interface CacheEntry {
  readonly block: Uint8Array;
  readonly head: RequestHead;
}

export class HeadCache {
  readonly #decoder: HpackDecoder;
  #slots: (CacheEntry | undefined)[] = [];
  #heads = 0;

  constructor(listBytesMax: number) {
    this.#decoder = new HpackDecoder(listBytesMax);
  }

  /**
   * Decodes a block. It must be called for every block of a connection, in order.
   * @throws ConnectionError for invalid HPACK.
   */
  read(block: Uint8Array): RequestHead | "malformed" | "tooLarge" {
    const isShort = block.length <= BLOCK_BYTES_MAX;
    const slot = isShort ? computeSlot(block) : 0;
    if (isShort) {
      const cached = this.#slots[slot];
      if (cached !== undefined && Buffer.compare(cached.block, block) === 0) return cached.head;
    }
    const { generation } = this.#decoder;
    const headers = this.#decoder.decode(block);
    const hasTableChanged = generation !== this.#decoder.generation;
    // Outdated heads would keep the values that the table has dropped.
    if (hasTableChanged ? this.#heads > 0 : this.#heads === HEADS_MAX) {
      this.#slots = [];
      this.#heads = 0;
    }
    if (headers === undefined) return "tooLarge";
    const head = parseRequestHead(headers);
    if (head === undefined) return "malformed";
    // A short block can refer to a long value in the table many times.
    if (isShort && !hasTableChanged && head.bytes <= ORDINARY_HEAD_BYTES) {
      this.#slots[slot] = { block: new Uint8Array(block), head };
      this.#heads++;
    }
    return head;
  }
}

function computeSlot(block: Uint8Array): number {
  let hash = FNV_OFFSET_BASIS;
  for (let at = 0; at < block.length; at++) hash = fnvStep(hash, block[at] ?? 0);
  return fnvFinish(hash) & (SLOTS - 1);
}
