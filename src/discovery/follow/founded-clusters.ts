/** Finds the token that has founded a cluster, which tells a new cluster on the same machines from a restore. */
import { LRUCache } from "lru-cache";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Registry } from "../registry/registry.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { findClusterId } from "../rules/current-members.ts";

/** Beyond this many clusters, the least recently used one is forgotten, and has to be searched for again. */
const CLUSTERS_MAX = 10_000;

export class FoundedClusters {
  readonly #registry: Pick<Registry, "readPage">;
  readonly #founders = new LRUCache<string, Token | Promise<Token | undefined>>({ max: CLUSTERS_MAX });
  /** Searches run one after another. */
  #searching: Promise<unknown> = Promise.resolve();

  constructor(registry: Pick<Registry, "readPage">) {
    this.#registry = registry;
  }

  /** Call this when a token completes. It is remembered even after its deletion, which CI does early. */
  add(cluster: TokenCluster): void {
    const id = findClusterId(cluster);
    if (id !== undefined) this.#founders.set(id, cluster.token);
  }

  /**
   * @param peerUrl The peer URL of one of its members, which spares SQLite most of the search.
   * @throws EnvironmentError if the registry cannot be read.
   */
  async find(clusterId: string, peerUrl: string): Promise<Token | undefined> {
    const known = this.#founders.get(clusterId);
    if (known !== undefined) return known;
    const search = this.#searching.then(() => this.#search(clusterId, peerUrl));
    this.#searching = search.catch(() => this.#founders.delete(clusterId));
    this.#founders.set(clusterId, search);
    return search;
  }

  async #search(clusterId: string, peerUrl: string): Promise<Token | undefined> {
    let cursor: string | undefined;
    do {
      await ownLane.nextTurn();
      const page = await this.#registry.readPage({ recordText: peerUrl, limit: 1000, cursor });
      const founder = page.clusters.find((cluster) => findClusterId(cluster) === clusterId);
      if (founder !== undefined) return founder.token;
      cursor = page.next;
    } while (cursor !== undefined);
    return undefined;
  }
}
