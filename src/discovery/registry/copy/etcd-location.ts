/**
 * Gives a copy access to a registry in etcd. Its calls have a longer timeout than a front end's, and their errors name
 * the registry.
 */

import { hashToken } from "#discovery/rules/hash-token.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import type { Keyspace, RangeQuery, RangeResult, Txn, TxnResult } from "#wire/etcd/keyspace.ts";
import { Layout } from "../etcd/layout.ts";
import { scanTokens } from "../etcd/scan.ts";
import { StoreError } from "../store.ts";
import type { CopiedToken } from "./copy-registry.ts";

const CALL_TIMEOUT_MS = 30_000;
const ATTEMPTS_MAX = 5;

export class EtcdLocation {
  readonly layout: Layout;
  readonly location: string;
  readonly #keyspace: Keyspace;

  constructor(keyspace: Keyspace, prefix: string, location: string) {
    this.#keyspace = keyspace;
    this.layout = new Layout(prefix);
    this.location = location;
  }

  range(query: RangeQuery): Promise<RangeResult> {
    return this.#call(() => this.#keyspace.range(query, CALL_TIMEOUT_MS));
  }

  /** The transaction must be safe to repeat, because it is sent again after an unknown outcome. */
  txn(txn: Txn): Promise<TxnResult> {
    return this.#call(() => this.#keyspace.txn(txn, CALL_TIMEOUT_MS));
  }

  /**
   * Yields all tokens.
   * @param revision The revision to read at, or 0 for the current revision.
   */
  async *readTokens(revision: number): AsyncGenerator<CopiedToken> {
    for await (const { token, record } of scanTokens((query) => this.range(query), this.layout, revision)) {
      if (record === undefined) {
        throw new StoreError(
          "registry_corrupt",
          this.location,
          `the token with the hash ${hashToken(token)} is unreadable`,
          { advice: "upgrade quorate, or delete the token's key" },
        );
      }
      yield record;
    }
  }

  async #call<T>(call: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (cause) {
        if (!(cause instanceof EtcdError)) throw cause;
        if (cause.outcome === "unknown" && attempt < ATTEMPTS_MAX) continue;
        throw new StoreError("copy_failed", this.location, cause.message, {
          advice: `${getAdvice(cause)}, and repeat the command`,
          cause,
        });
      }
    }
  }
}

function getAdvice(error: EtcdError): string {
  if (error.is("compacted")) return "raise etcd's --auto-compaction-retention";
  if (error.is("noSpace")) return "raise etcd's --quota-backend-bytes, disarm the alarm";
  return "check the etcd cluster";
}
