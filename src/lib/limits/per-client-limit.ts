/** Limits each client's share of a resource, so that neither one address nor one network can exhaust it. Pure. */
import { type Client, type ClientLevel, identifyClient, NETWORK_FACTOR } from "./client.ts";

/** One client's share. */
export interface ClientSlots {
  /** The level that has reached its limit, or undefined if a slot is free. */
  readonly fullLevel: ClientLevel | undefined;
  /** Returns false if the client is at its limit. Each slot taken must be released exactly once. */
  take(): boolean;
  release(): void;
}

type OnFull = () => void;

export class PerClientLimit {
  readonly #max: Readonly<Record<ClientLevel, number>>;
  readonly #taken = new ClientTally();

  /** @param addressMax The number of slots per address, or 0 for no limit. */
  constructor(addressMax: number, networkFactor = NETWORK_FACTOR) {
    const address = addressMax === 0 ? Number.POSITIVE_INFINITY : addressMax;
    this.#max = { address, network: networkFactor * address };
  }

  /** @param onFull Called whenever `take` fails. */
  getSlots(ip: string, onFull?: OnFull): ClientSlots {
    return new Slots(identifyClient(ip), this.#taken, this.#max, onFull);
  }
}

/**
 * This is a class because every connection and long poll creates an instance, and an object literal with a getter is
 * much slower to create.
 */
class Slots implements ClientSlots {
  readonly #client: Client;
  readonly #taken: ClientTally;
  readonly #max: Readonly<Record<ClientLevel, number>>;
  readonly #onFull: OnFull | undefined;

  constructor(
    client: Client,
    taken: ClientTally,
    max: Readonly<Record<ClientLevel, number>>,
    onFull?: OnFull,
  ) {
    this.#onFull = onFull;
    this.#client = client;
    this.#taken = taken;
    this.#max = max;
  }

  get fullLevel(): ClientLevel | undefined {
    if (this.#taken.get(this.#client, "address") >= this.#max.address) return "address";
    return this.#taken.get(this.#client, "network") >= this.#max.network ? "network" : undefined;
  }

  take(): boolean {
    const level = this.fullLevel;
    if (level === undefined) this.#taken.add(this.#client, 1);
    else this.#onFull?.();
    return level === undefined;
  }

  release(): void {
    this.#taken.add(this.#client, -1);
  }
}

/** Adds up an amount, such as connections or bytes, by address, by network and in total. */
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
