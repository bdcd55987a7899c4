/** Clusters and changes for tests that fill a store. */
import { createHash } from "node:crypto";
import { type StoreChange, toStoreChange } from "#discovery/registry/store.ts";
import type { Token, TokenCluster, TokenRecord } from "#discovery/rules/cluster.ts";
import { createCluster } from "#discovery/rules/create-cluster.ts";
import { NOW, rules } from "./make.ts";

export function save(after: TokenRecord, before?: TokenCluster): StoreChange {
  return toStoreChange(before, after);
}

export function newNumberedCluster(n: number): TokenCluster {
  const token = createHash("sha256").update(String(n)).digest("hex").slice(0, 32) as Token;
  return createCluster(rules(), token, { size: 3 }, { now: NOW, nextIndex: n + 1 });
}
