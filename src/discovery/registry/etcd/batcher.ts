/**
 * Combines requests into one transaction. A batch holds the requests of one turn of the event loop, or the requests
 * that arrived while other batches were in flight.
 */
import { must } from "#lib/assert.ts";
import type { StoreLink } from "./store-link.ts";

/** etcd's `--max-txn-ops` is 128 by default. It covers the items of a batch plus the operations of the largest item. */
const BATCH_ITEMS_MAX = 100;
/** etcd's `--max-request-bytes` is 1.5 MiB by default. An item of this size is sent in a batch of its own. */
export const BATCH_BYTES_MAX = 1024 * 1024;
/** The maximum number of queued items. Further items fail at once. */
const QUEUED_MAX = 100_000;

export interface BatcherOptions<Item, Result> {
  /** The maximum number of batches in flight. */
  readonly inFlightMax: number;
  /** The maximum number of items in a batch, if it is less than etcd allows. */
  readonly itemsMax?: number | undefined;
  /** Returns one result for each item, in order. */
  readonly send: (items: readonly Item[]) => Promise<readonly Result[]>;
}

interface Queued<Item, Result> extends PromiseWithResolvers<Result> {
  readonly item: Item;
  readonly bytes: number;
}

export class Batcher<Item, Result> {
  readonly #link: StoreLink;
  readonly #options: BatcherOptions<Item, Result>;
  readonly #queue: Queued<Item, Result>[] = [];
  #senders = 0;

  constructor(link: StoreLink, options: BatcherOptions<Item, Result>) {
    this.#link = link;
    this.#options = options;
  }

  add(item: Item, bytes: number): Promise<Result> {
    if (this.#queue.length >= QUEUED_MAX) return Promise.reject(this.#link.createUnreachableError());
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    this.#queue.push({ item, bytes, promise, resolve, reject });
    if (this.#senders < this.#options.inFlightMax) void this.#sendAll();
    return promise;
  }

  async #sendAll(): Promise<void> {
    this.#senders++;
    while (this.#queue.length > 0) {
      await this.#link.timers.nextTurn();
      const batch = this.#take();
      if (batch.length === 0) break;
      try {
        const results = await this.#options.send(batch.map(({ item }) => item));
        for (const [at, { resolve }] of batch.entries())
          resolve(must(results[at], () => `${results.length} results for ${batch.length} requests`));
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#senders--;
  }

  #take(): Queued<Item, Result>[] {
    const { itemsMax = BATCH_ITEMS_MAX } = this.#options;
    let count = 0;
    let total = 0;
    for (const { bytes } of this.#queue) {
      total += bytes;
      if (count === itemsMax || (count > 0 && total > BATCH_BYTES_MAX)) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }
}
