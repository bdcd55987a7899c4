/** Limits each client's share of a resource, so that neither one address nor one network can exhaust it. Pure. */
import { type ClientLevel, identifyClient, NETWORK_FACTOR } from "./client.ts";
import { ClientTally } from "./client-tally.ts";

/** One client's share. */
export interface ClientSlots {
  /** The level that has reached its limit, or undefined if a slot is free. */
  readonly fullLevel: ClientLevel | undefined;
  /** Returns false if the client is at its limit. Each slot taken must be released exactly once. */
  take(): boolean;
  release(): void;
}

export class PerClientLimit {
  readonly #addressMax: number;
  readonly #networkMax: number;
  readonly #taken = new ClientTally();

  /** @param addressMax The number of slots per address, or 0 for no limit. */
  constructor(addressMax: number, networkFactor = NETWORK_FACTOR) {
    this.#addressMax = addressMax === 0 ? Number.POSITIVE_INFINITY : addressMax;
    this.#networkMax = networkFactor * this.#addressMax;
  }

  of(ip: string): ClientSlots {
    const client = identifyClient(ip);
    const taken = this.#taken;
    const findFullLevel = (): ClientLevel | undefined => {
      if (taken.get(client, "address") >= this.#addressMax) return "address";
      return taken.get(client, "network") >= this.#networkMax ? "network" : undefined;
    };
    return {
      get fullLevel() {
        return findFullLevel();
      },
      take() {
        if (findFullLevel() !== undefined) return false;
        taken.add(client, 1);
        return true;
      },
      release() {
        taken.add(client, -1);
      },
    };
  }
}
