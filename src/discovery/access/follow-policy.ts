/**
 * Decides whom the service may ask about a cluster. Clients choose the addresses in a token, so without these rules anybody
 * could make the service connect to a network that they cannot reach themselves.
 */

import { hostname } from "node:os";
import { isLoopbackHost } from "#lib/local-host.ts";
import { Networks, normalizeAddress } from "#lib/networks.ts";
import { listRegisteredVoters } from "../rules/cluster.ts";
import type { Followed } from "../rules/follow/known-members.ts";
import { getOwnAddresses } from "./client-address.ts";

const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"];
const LOOPBACK = ["127.0.0.0/8", "::1"];
/** Not even `--follow` allows these. */
const NEVER = [
  // A connection to an unspecified address reaches this machine.
  "0.0.0.0/8",
  "::",
  // Link-local and multicast addresses.
  "169.254.0.0/16",
  "fe80::/10",
  "224.0.0.0/3",
  "ff00::/8",
  // The metadata services of clouds that do not keep them in a link-local network.
  "fd00:ec2::/32",
  "fd20:ce::254",
  "fd00:c1::a9fe:a9fe",
  "fd00:42::42",
  "fd00:a9fe:a9fe::1",
  "100.100.100.200",
  "168.63.129.16",
  "192.0.0.192",
];

export interface FollowOptions {
  /** The networks of `--follow`, in which `private` stands for the private and the loopback networks. */
  readonly networks: readonly string[];
  /** Set if only this machine can reach the service. Its users are then probably tests, whose members are made up. */
  readonly isLocalOnly: boolean;
}

/** Whom the service may ask for one token. */
export interface Permit {
  /** Whether a host name may be looked up. Its addresses must still pass `allowsAddress`. */
  allowsName(host: string): boolean;
  allowsAddress(address: string): boolean;
}

export class FollowPolicy {
  readonly #networks: Networks;
  readonly #never = new Networks(NEVER);
  readonly #isLocalOnly: boolean;

  constructor({ networks, isLocalOnly }: FollowOptions) {
    this.#networks = new Networks(
      networks.flatMap((each) => (each === "private" ? [...PRIVATE, ...LOOPBACK] : each)),
    );
    this.#isLocalOnly = isLocalOnly;
  }

  /** Returns undefined unless all who have chosen the token's addresses came from this machine or the allowed networks. */
  getPermit(cluster: Followed): Permit | undefined {
    const origins =
      cluster.kind === "open"
        ? listRegisteredVoters(cluster).map(({ from, isRelayed }) => ({
            from: from || cluster.createdFrom,
            isRelayed,
          }))
        : [{ from: cluster.createdFrom, isRelayed: cluster.isRelayed }];
    const addresses = [...new Set(origins.map(({ from = "", isRelayed }) => (isRelayed ? "" : from)))];
    if (!addresses.every((from) => isLoopbackHost(from) || this.#networks.has(from))) return undefined;
    const isFromLoopback = addresses.every(isLoopbackHost);
    return {
      allowsName: (host) => !this.#isLocalOnly || isOwnName(host),
      allowsAddress: (address) => this.#allows(normalizeAddress(address), isFromLoopback),
    };
  }

  #allows(address: string, isFromLoopback: boolean): boolean {
    if (!this.#networks.has(address) || this.#never.has(address)) return false;
    if (isLoopbackHost(address)) return isFromLoopback;
    return !this.#isLocalOnly || getOwnAddresses().has(address);
  }
}

/** Looking up any other name would send a query to the network. */
function isOwnName(host: string): boolean {
  return host === "localhost" || host === hostname().toLowerCase();
}
