/** The space that each client and network uses in a registry. service/storage-limit.ts decides with these numbers. */
import { identifyClient } from "#lib/limits/client.ts";
import type { TokenState } from "../rules/cluster-rules.ts";
import { eachCharge } from "../rules/storage/stored-size.ts";
import { HealthTally } from "./health-tally.ts";

/** A store's own measurement, in bytes. */
export interface Space {
  /** The size at which writes fail: etcd's quota, or the file plus the free disk. Undefined if the store does not say. */
  readonly capacity: number | undefined;
  readonly used: number;
}

/** Bytes by address, by network and in total. */
export class Tally {
  total = 0;
  readonly networks = new Map<string, number>();
  readonly #addresses = new Map<string, number>();

  add(ip: string, bytes: number): void {
    const { network, address } = identifyClient(ip);
    this.total += bytes;
    addTo(this.networks, network, bytes);
    addTo(this.#addresses, address, bytes);
  }

  /** @param name A field of a Client. */
  of(name: string): number {
    return this.networks.get(name) ?? this.#addresses.get(name) ?? 0;
  }
}

function addTo(sums: Map<string, number>, name: string, bytes: number): void {
  const sum = (sums.get(name) ?? 0) + bytes;
  if (sum === 0) sums.delete(name);
  else sums.set(name, sum);
}

export abstract class Usage {
  /** The charges for the stored tokens. Each process counts them after its start, and then follows every change. */
  protected held = new Tally();
  /** The part of `held` that eviction may be unable to free. */
  protected pinned = new Tally();
  /** Counted together with `held`, which saves the metrics another reading of the registry. */
  health = new HealthTally();
  /** Whether a change stores the whole token again, and the old version stays until a compaction. */
  abstract readonly keepsHistory: boolean;
  abstract readonly space: Space;

  /** The old versions that the store still keeps. Only a compaction frees them, so they count as pinned. */
  protected get history(): readonly Tally[] {
    return [];
  }

  get total(): number {
    return this.history.reduce((sum, { total }) => sum + total, this.held.total);
  }

  get pinnedTotal(): number {
    return this.history.reduce((sum, { total }) => sum + total, this.pinned.total);
  }

  /** @param name A field of a Client. */
  of(name: string): number {
    return this.history.reduce((sum, tally) => sum + tally.of(name), this.held.of(name));
  }

  /** @param name A field of a Client. */
  getPinned(name: string): number {
    return this.history.reduce((sum, tally) => sum + tally.of(name), this.pinned.of(name));
  }

  /** Returns the networks that are charged for anything. A name can appear several times. */
  listNetworks(): string[] {
    return [this.held, ...this.history].flatMap(({ networks }) => [...networks.keys()]);
  }

  /** Records that this front end writes a new version for a client. */
  wrote(_address: string, _bytes: number): void {}

  protected count(state: TokenState, sign: 1 | -1): void {
    this.health.count(state, sign);
    if (state === undefined) return;
    eachCharge(state, this.keepsHistory, (address, bytes, isPinned) => {
      this.held.add(address, sign * bytes);
      if (isPinned) this.pinned.add(address, sign * bytes);
    });
  }
}
