/** A store whose commits the test can hold back or fail. */

import type { Logger } from "pino";
import { Layout } from "#discovery/registry/etcd/layout.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import { tokenToKey } from "#discovery/rules/dns/dns-label.ts";
import { type Intercept, openTestRegistry } from "#test/support/test-store.ts";

export class HeldStore {
  readonly #arrivals: (() => void)[] = [];
  /** Batches that the service has handed over, in order. Only SQLite has an index for a batch. */
  readonly batches: { readonly changes: readonly unknown[]; readonly index: number | undefined }[] = [];
  /** Commits wait for `release` while this is true. */
  holding = false;
  /** The next commits fail with this. */
  failure: Error | undefined;
  /** The token of each read so far. */
  readonly loads: string[] = [];
  #gates: (() => void)[] = [];

  /** Opens the store under test. */
  openIn(folder: string, logger?: Logger): Promise<Registry> {
    const intercept: Intercept = {
      sqlite: (store) => {
        const commit = store.commit.bind(store);
        const load = store.load.bind(store);
        const flush = store.flush.bind(store);
        // SQLite commits synchronously, so a batch is held before its commit begins, and can still grow.
        store.flush = () => void this.#hold([]).then(flush);
        store.commit = (changes, index) => {
          this.batches[this.batches.length - 1] = { changes, index };
          if (this.failure !== undefined) throw this.failure;
          commit(changes, index);
        };
        store.load = (token) => {
          this.loads.push(tokenToKey(token));
          return load(token);
        };
      },
      etcd: (keyspace) => {
        const send = keyspace.txn.bind(keyspace);
        const layout = new Layout(`${folder}/`);
        keyspace.txn = (txn, timeoutMs) => {
          this.loads.push(
            ...txn.success.flatMap((each) =>
              each.type === "range"
                ? each.key.startsWith(layout.tokens.key) && each.key !== layout.tokens.key
                  ? each.key.slice(layout.tokens.key.length)
                  : []
                : [],
            ),
          );
          const swaps = txn.success.filter(({ type }) => type === "txn");
          return swaps.length === 0 ? send(txn, timeoutMs) : this.#commit(swaps, () => send(txn, timeoutMs));
        };
      },
    };
    return openTestRegistry(folder, intercept, logger);
  }

  /** Lets all held commits proceed. */
  release(): void {
    const gates = this.#gates;
    this.#gates = [];
    for (const gate of gates) gate();
  }

  /** Resolves when the `count`th batch (from 1) has been handed over. */
  async waitForBatch(count: number): Promise<void> {
    while (this.batches.length < count)
      await new Promise<void>((resolve) => {
        this.#arrivals.push(resolve);
      });
  }

  async #hold(changes: readonly unknown[]): Promise<void> {
    this.batches.push({ changes, index: undefined });
    for (const arrival of this.#arrivals.splice(0)) arrival();
    if (this.holding)
      await new Promise<void>((resolve) => {
        this.#gates.push(resolve);
      });
  }

  async #commit<T>(changes: readonly unknown[], commit: () => Promise<T>): Promise<T> {
    await this.#hold(changes);
    if (this.failure !== undefined) throw this.failure;
    return commit();
  }
}
