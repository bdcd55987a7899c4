/** The space that each client and network uses in a registry. service/storage-limit.ts decides with these numbers. */
import { clientKey } from "#lib/limits/per-client-limit.ts";
import type { TokenState } from "../rules/cluster-rules.ts";
import { eachCharge } from "../rules/stored-size.ts";

/** A store's own measurement, in bytes. */
export interface Space {
  /** The size at which writes fail: etcd's quota, or the file plus the free disk. Undefined if the store does not say. */
  readonly capacity: number | undefined;
  readonly used: number;
}

/** A network is an IPv4 /24 or an IPv6 /48. Its 256 clients are addresses or IPv6 /56 networks. */
export interface Account {
  readonly client: string;
  readonly network: string;
}

/** Consecutive charges mostly have one address, and parsing IPv6 is slow. */
let last = { address: "", client: "", network: "/" };

export function accountOf(address: string): Account {
  if (address === last.address) return last;
  const key = clientKey(address);
  const [a, b, c, d] = key.split(":");
  last =
    d === undefined
      ? { address, client: key, network: `${key.slice(0, key.lastIndexOf(".") + 1)}0/24` }
      : { address, client: `${a}:${b}:${c}:${d.slice(0, -2)}00::/56`, network: `${a}:${b}:${c}::/48` };
  return last;
}

/** Bytes by client, by network and in total. */
export class Tally {
  total = 0;
  readonly #bytes = new Map<string, number>();

  add(address: string, bytes: number): void {
    const { client, network } = accountOf(address);
    this.total += bytes;
    this.#add(client, bytes);
    this.#add(network, bytes);
  }

  /** @param name A field of an Account. */
  of(name: string): number {
    return this.#bytes.get(name) ?? 0;
  }

  #add(name: string, bytes: number): void {
    const old = this.#bytes.get(name);
    // An address from a header is a substring, which keeps the whole header in memory. A copy does not.
    if (old === undefined) this.#bytes.set(Buffer.from(name).toString(), bytes);
    else if (old + bytes === 0) this.#bytes.delete(name);
    else this.#bytes.set(name, old + bytes);
  }
}

export abstract class Usage {
  /** The charges for the stored tokens. Each process counts them after its start, and then follows every change. */
  protected held = new Tally();
  /** Whether a change stores the whole token again, and the old version stays until a compaction. */
  abstract readonly keepsHistory: boolean;
  abstract readonly space: Space;

  get total(): number {
    return this.held.total;
  }

  /** @param name A field of an Account. */
  of(name: string): number {
    return this.held.of(name);
  }

  /** Records that this front end writes a new version for a client. */
  wrote(_address: string, _bytes: number): void {}

  protected count(state: TokenState, sign: 1 | -1): void {
    if (state !== undefined)
      eachCharge(state, this.keepsHistory, (address, bytes) => this.held.add(address, sign * bytes));
  }
}
