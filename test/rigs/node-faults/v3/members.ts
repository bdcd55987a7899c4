/** Connections to the current members of a changing cluster. */

import { isQuorate } from "#test/e2e/node/v3/differential/batch-flags.ts";
import { Server } from "#test/e2e/node/v3/differential/server.ts";
import type { Cluster } from "#test/support/lab/cluster.ts";

export class Members {
  readonly #cluster: Cluster;
  readonly #servers = new Map<string, Server>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get all(): readonly Server[] {
    return this.#cluster.members.map(({ clientUrl }) => this.#getServer(clientUrl));
  }

  /** The members that are quorate nodes. */
  get nodes(): readonly Server[] {
    const nodes = this.#cluster.members.filter(({ kind }) => isQuorate(kind));
    return nodes.map(({ clientUrl }) => this.#getServer(clientUrl));
  }

  close(): void {
    for (const server of this.#servers.values()) server.close();
  }

  #getServer(url: string): Server {
    const known = this.#servers.get(url) ?? new Server(new URL(url).host);
    this.#servers.set(url, known);
    return known;
  }
}
