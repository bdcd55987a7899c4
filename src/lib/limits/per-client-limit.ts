/** Limits each client's share of a resource, so that one address cannot exhaust it. Pure. */
import ipaddr from "ipaddr.js";

/** One client's share. */
export interface ClientSlots {
  readonly isFull: boolean;
  /** Returns false if the client is at its limit. Each slot taken must be released exactly once. */
  take(): boolean;
  release(): void;
}

export class PerClientLimit {
  readonly #max: number;
  /** The slots in use, by client. Clients without any are removed. */
  readonly #taken = new Map<string, number>();

  /** @param max The number of slots per client, or 0 for no limit. */
  constructor(max: number) {
    this.#max = max === 0 ? Number.POSITIVE_INFINITY : max;
  }

  of(address: string): ClientSlots {
    const taken = this.#taken;
    const max = this.#max;
    const client = clientKey(address);
    const count = (): number => taken.get(client) ?? 0;
    return {
      get isFull() {
        return count() >= max;
      },
      take() {
        const before = count();
        if (before >= max) return false;
        taken.set(client, before + 1);
        return true;
      },
      release() {
        const left = count() - 1;
        if (left > 0) taken.set(client, left);
        else taken.delete(client);
      },
    };
  }
}

/** Identifies an IPv6 client by its /64, because it can choose any address in that network. */
export function clientKey(address: string): string {
  if (!address.includes(":") || !ipaddr.IPv6.isValid(address)) return address;
  const parsed = ipaddr.process(address);
  if (parsed instanceof ipaddr.IPv4) return parsed.toString();
  return parsed.parts
    .slice(0, 4)
    .map((part) => part.toString(16))
    .join(":");
}
