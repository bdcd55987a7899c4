/**
 * How much each client has of what there is only so much of: one of them, or a whole data centre behind one address, then
 * leaves room for the others. Pure.
 */
import ipaddr from "ipaddr.js";

/** Of one client. */
export interface ClientSlots {
  readonly isFull: boolean;
  /** @returns false when the client has all that it may have. What was taken has to be left once. */
  take(): boolean;
  release(): void;
}

export class PerClientLimit {
  readonly #max: number;
  /** Of those that have any. */
  readonly #taken = new Map<string, number>();

  /** @param max ClientSlots of one client; 0: as many as it likes. */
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

/** An IPv6 client owns a whole /64 and can change its address within it at will: the /64 is the client. */
export function clientKey(address: string): string {
  if (!address.includes(":") || !ipaddr.IPv6.isValid(address)) return address;
  const parsed = ipaddr.process(address);
  if (parsed instanceof ipaddr.IPv4) return parsed.toString();
  return parsed.parts
    .slice(0, 4)
    .map((part) => part.toString(16))
    .join(":");
}
