/** The space that each client and network uses in a registry. service/storage-limit.ts decides with these numbers. */
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { clientKey } from "#lib/limits/per-client-limit.ts";
import type { TokenState } from "../rules/cluster-rules.ts";
import { eachCharge } from "../rules/stored-size.ts";
import { HealthTally } from "./health-tally.ts";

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

/** Every change looks its addresses up several times, and parsing IPv6 is slow. The cache is emptied at this size. */
const CACHED_ACCOUNTS_MAX = 1000;
const accounts = new Map<string, Account>();

/** @param given An IP address. @returns names such as `10.0.1.5` and `10.0.1.0/24`. */
export function accountOf(given: string): Account {
  const cached = accounts.get(given);
  if (cached !== undefined) return cached;
  // An address from a header is a substring, which keeps the whole header in memory. A copy does not.
  const address = utf8Decode(utf8Encode(given));
  const key = clientKey(address);
  const [a, b, c, d] = key.split(":");
  const account =
    d === undefined
      ? { client: key, network: `${key.slice(0, key.lastIndexOf(".") + 1)}0/24` }
      : { client: `${a}:${b}:${c}:${d.slice(0, -2)}00::/56`, network: `${a}:${b}:${c}::/48` };
  if (accounts.size === CACHED_ACCOUNTS_MAX) accounts.clear();
  accounts.set(address, account);
  return account;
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
    const sum = this.of(name) + bytes;
    if (sum === 0) this.#bytes.delete(name);
    else this.#bytes.set(name, sum);
  }
}

export abstract class Usage {
  /** The charges for the stored tokens. Each process counts them after its start, and then follows every change. */
  protected held = new Tally();
  /** Counted together with `held`, which saves the metrics another reading of the registry. */
  health = new HealthTally();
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
    this.health.count(state, sign);
    if (state !== undefined)
      eachCharge(state, this.keepsHistory, (address, bytes) => this.held.add(address, sign * bytes));
  }
}
