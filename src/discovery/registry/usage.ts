/** The space that each client and network uses in a registry. service/storage-limit.ts decides with these numbers. */
import { type Client, type ClientLevel, identifyClient } from "#lib/limits/client.ts";
import { ClientTally } from "#lib/limits/client-tally.ts";
import type { StoredTokenState } from "../rules/cluster-rules.ts";
import { forEachCharge, getPayer, isAnonymousPermanent } from "../rules/storage/stored-size.ts";
import { HealthTally } from "./health-tally.ts";

/** A store's own measurement, in bytes. */
export interface Space {
  /** The size at which writes fail: etcd's quota, or the file plus the free disk. Undefined if the store does not say. */
  readonly capacity: number | undefined;
  readonly used: number;
}

export abstract class Usage {
  /** The charges for the stored tokens. Each process counts them after its start, and then follows every change. */
  protected held = new ClientTally();
  /** The part of `held` that eviction may be unable to free. */
  protected pinned = new ClientTally();
  /** The permanent tokens that were created without a key: their number by creator, and the sum of their charges. */
  permanent = { tokens: new ClientTally(), bytes: 0 };
  /** The health counts are kept together with `held`, so that the metrics need not scan the registry again. */
  health = new HealthTally();
  /** Whether a change stores the whole token again, and the old version stays until a compaction. */
  abstract readonly keepsHistory: boolean;
  abstract readonly space: Space;

  /** The old versions that the store still keeps. Only a compaction frees them, so they count as pinned. */
  protected get history(): readonly ClientTally[] {
    return [];
  }

  get total(): number {
    return this.history.reduce((sum, { total }) => sum + total, this.held.total);
  }

  get pinnedTotal(): number {
    return this.history.reduce((sum, { total }) => sum + total, this.pinned.total);
  }

  /** The total without the old versions. */
  get heldTotal(): number {
    return this.held.total;
  }

  get(client: Client, level: ClientLevel): number {
    return this.held.get(client, level) + this.getHistory(client, level);
  }

  getPinned(client: Client, level: ClientLevel): number {
    return this.pinned.get(client, level) + this.getHistory(client, level);
  }

  getHistory(client: Client, level: ClientLevel): number {
    return this.history.reduce((sum, tally) => sum + tally.get(client, level), 0);
  }

  /** Calls `visit` once for each network that is charged for anything. */
  forEachNetwork(visit: (network: string, bytes: number) => void): void {
    const maps = [this.held, ...this.history].map(({ networks }) => networks);
    for (const map of maps)
      for (const network of map.keys()) {
        if (maps.find((it) => it.has(network)) !== map) continue;
        const bytes = maps.reduce((sum, it) => sum + (it.get(network) ?? 0), 0);
        visit(network, bytes);
      }
  }

  /** Records that this front end writes a new version for a client. */
  recordWrite(_address: string, _bytes: number): void {}

  protected count(state: StoredTokenState, sign: 1 | -1): void {
    this.health.count(state, sign);
    if (state === undefined) return;
    const isPermanent = isAnonymousPermanent(state);
    if (isPermanent) this.permanent.tokens.add(identifyClient(getPayer(state)), sign);
    forEachCharge(state, this.keepsHistory, (address, bytes, isPinned) => {
      const client = identifyClient(address);
      this.held.add(client, sign * bytes);
      if (isPinned) this.pinned.add(client, sign * bytes);
      if (isPermanent) this.permanent.bytes += sign * bytes;
    });
  }
}
