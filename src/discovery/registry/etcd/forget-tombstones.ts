/** Drops tombstones from a registry in etcd. */
import type { Token } from "#discovery/rules/cluster.ts";
import { isMintedToken } from "#discovery/rules/domain-name.ts";
import type { TxnCondition, TxnOperation } from "#wire/etcd/keyspace.ts";
import { parseMeta } from "./meta.ts";
import type { StoreLink } from "./store-link.ts";
import type { TokenRecord } from "./token-record.ts";

/** etcd allows 128 operations in a transaction, and the nested ones count too. */
const BATCH_TOKENS = 100;

export interface StoredTombstone {
  readonly token: Token;
  readonly record: TokenRecord | undefined;
  readonly modRevision: number;
}

/** Drops tombstones, and returns those that were dropped. A token that has changed since it was read is kept. */
export async function forgetTombstones<T extends StoredTombstone>(
  link: StoreLink,
  tombstones: readonly T[],
  guards: readonly TxnCondition[] = [],
): Promise<T[]> {
  const indexes = tombstones.flatMap(({ token, record }) =>
    isMintedToken(token) ? [] : (record?.index ?? []),
  );
  if (indexes.length > 0)
    await link.modify(link.layout.meta, (pair) => {
      const meta = parseMeta(pair);
      return { ...meta, indexFloor: Math.max(meta.indexFloor, ...indexes) };
    });
  const dropped: T[] = [];
  for (let start = 0; start < tombstones.length; start += BATCH_TOKENS) {
    const batch = tombstones.slice(start, start + BATCH_TOKENS);
    const success = batch.map(
      ({ token, record, modRevision }): TxnOperation => ({
        type: "txn",
        compare: [{ key: link.layout.tokenKey(token, record), modRevision }],
        success: link.layout.buildOperations(token, record, undefined),
      }),
    );
    const { nested } = await link.write({ compare: guards, success });
    dropped.push(...batch.filter((_, at) => nested[at]?.succeeded === true));
  }
  return dropped;
}
