/**
 * Reads a consistent snapshot of all clusters without blocking writes. If a cluster changes before its page is read,
 * its old value is saved. Memory use grows with the concurrent changes, not with the size of the registry.
 */
import type { Cluster, Token } from "../cluster.ts";
import type { Discovery } from "../discovery-port.ts";

/** The snapshot starts at the first `next()`. Clusters come by `createdIndex`, then those deleted in the meantime. */
export async function* snapshotOf(discovery: Pick<Discovery, "all" | "onChange">): AsyncGenerator<Cluster> {
  /** The old values of changed clusters. Undefined marks a cluster created after the snapshot started. */
  const saved = new Map<Token, Cluster | undefined>();
  let passedIndex = 0;
  const unsubscribe = discovery.onChange(({ before, after }) => {
    const changed = before ?? after;
    if (changed === undefined || changed.createdIndex <= passedIndex || saved.has(changed.token)) return;
    saved.set(changed.token, before);
  });
  try {
    for await (const current of discovery.all()) {
      const cluster = saved.has(current.token) ? saved.get(current.token) : current;
      saved.delete(current.token);
      passedIndex = current.createdIndex;
      if (cluster !== undefined) yield cluster;
    }
    for (const retired of saved.values()) if (retired !== undefined) yield retired;
  } finally {
    unsubscribe();
  }
}
