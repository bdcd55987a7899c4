/**
 * Reads a consistent snapshot of all clusters without blocking writes. If a cluster changes before its page is read,
 * its old value is saved. Memory use grows with the concurrent changes, not with the size of the registry.
 */
import type { Token, TokenCluster } from "../rules/cluster.ts";
import type { ClusterChange } from "./change-listeners.ts";

export interface ChangingClusters {
  /** Yields each cluster in its state at that moment, by `createdIndex`. */
  walk(): AsyncIterable<TokenCluster>;
  onChange(listener: (change: ClusterChange) => void): () => void;
}

/**
 * Yields the clusters as they were at the first `next()`. They come in the order of `createdIndex`, followed by those
 * that were deleted in the meantime.
 */
export async function* readSnapshot(clusters: ChangingClusters): AsyncGenerator<TokenCluster> {
  /** The old values of changed clusters. Undefined marks a cluster created after the snapshot started. */
  const saved = new Map<Token, TokenCluster | undefined>();
  let passedIndex = 0;
  const unsubscribe = clusters.onChange(({ before, after }) => {
    const changed = before ?? after;
    if (changed === undefined || changed.createdIndex <= passedIndex || saved.has(changed.token)) return;
    saved.set(changed.token, before);
  });
  try {
    for await (const current of clusters.walk()) {
      const cluster = saved.has(current.token) ? saved.get(current.token) : current;
      saved.delete(current.token);
      passedIndex = current.createdIndex;
      if (cluster !== undefined) yield cluster;
    }
    for (const deleted of saved.values()) if (deleted !== undefined) yield deleted;
  } finally {
    unsubscribe();
  }
}
