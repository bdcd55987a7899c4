/** Clusters and changes for tests that fill a store. */
import { createHash } from "node:crypto";
import type { StoreChange } from "#discovery/registry/store.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { createCluster } from "#discovery/rules/cluster-rules.ts";
import { NOW, rules } from "./make.ts";

export function save(after: TokenCluster, before?: TokenCluster): StoreChange {
  return { token: after.token, before, after };
}

export function newNumberedCluster(n: number): TokenCluster {
  const token = createHash("sha256").update(String(n)).digest("hex").slice(0, 32) as Token;
  return createCluster(rules(), token, { size: 3 }, { now: NOW, nextIndex: n + 1 });
}
