/** Adds up an amount, such as connections or bytes, by address, by network and in total. Pure. */
import type { Client, ClientLevel } from "./client.ts";

export class ClientTally {
  total = 0;
  /** Amounts of 0 are removed. */
  readonly #amounts = { network: new Map<string, number>(), address: new Map<string, number>() };

  get networks(): ReadonlyMap<string, number> {
    return this.#amounts.network;
  }

  get(client: Client, level: ClientLevel): number {
    return this.#amounts[level].get(client[level]) ?? 0;
  }

  add(client: Client, change: number): void {
    this.#addAt("network", client, change);
    this.#addAt("address", client, change);
    this.total += change;
  }

  #addAt(level: ClientLevel, client: Client, change: number): void {
    const amount = this.get(client, level) + change;
    if (amount === 0) this.#amounts[level].delete(client[level]);
    else this.#amounts[level].set(client[level], amount);
  }
}
