/** Counts and hashes tokens in constant memory. The order of tokens and fields does not matter. */
import { hash } from "node:crypto";
import type { TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { isJsonObject } from "#lib/json-object.ts";
import { plural } from "#lib/plural.ts";

export class Inventory {
  /** Clusters and tombstones. */
  count = 0;
  clusters = 0;
  members = 0;
  #digest = 0n;

  add(state: TokenCluster | Tombstone): void {
    // Ignore `createdIndex`, because a copy to SQLite may raise it.
    this.#digest += BigInt(`0x${hash("sha256", JSON.stringify({ ...state, createdIndex: 0 }, sortFields))}`);
    this.count++;
    if (!isCluster(state)) return;
    this.clusters++;
    this.members += state.members.length;
  }

  equals(other: Inventory): boolean {
    return this.#digest === other.#digest;
  }

  get summary(): string {
    const { clusters, members, count } = this;
    return `${plural(clusters, "token")}, ${plural(members, "member")}, ${plural(count - clusters, "tombstone")}`;
  }
}

function sortFields(_name: string, value: unknown): unknown {
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
