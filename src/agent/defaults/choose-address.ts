/**
 * Chooses the address that a machine advertises. We do not use the address that the discovery service sees, because NAT
 * may lie in between.
 */
import { isIP } from "node:net";
import type { Problem } from "#lib/errors.ts";
import { Networks } from "#lib/networks.ts";

export interface InterfaceAddress {
  readonly address: string;
  /** The name of its network interface. */
  readonly device: string;
  readonly isLoopback?: boolean;
  /** An IPv6 privacy address, or a deprecated one. It will disappear within days. */
  readonly isTemporary?: boolean;
}

export interface AddressFacts {
  /** `--address`, or empty. */
  readonly wanted: string;
  readonly local: readonly InterfaceAddress[];
  /** The address of the last start, if the member has data. */
  readonly last: InterfaceAddress | undefined;
  /** The source address of the route to each of the cluster's machines. Undefined while they are unknown, or have no route. */
  readonly towardsCluster: readonly string[] | undefined;
  readonly ofDefaultRoute: string | undefined;
  /** Whether the network and the service may still be starting, so that waiting is better than guessing. */
  readonly isEarly: boolean;
}

export type AddressChoice =
  | { readonly type: "use"; readonly chosen: InterfaceAddress; readonly reason: string }
  | ({ readonly type: "wait" | "reject" } & Problem);

const SET_ADDRESS =
  "set --address (QUORATE_ADDRESS) to an address, a network or an interface of this machine";

/** Chooses an address, or says why to wait or to give up. @throws UsageError if `wanted` is an invalid network. */
export function chooseAddress(facts: AddressFacts): AddressChoice {
  const { wanted, local, last, isEarly } = facts;
  if (wanted !== "") return chooseWanted(facts);
  if (last === undefined) return chooseByRoute(facts);
  const kept = local.find(({ address }) => address === last.address);
  if (kept !== undefined) return use(kept, "the member has used it before");
  const successor = findSibling(last, local);
  if (successor !== undefined) return use(successor, `it has replaced ${last.address} on ${last.device}`);
  // At boot, another interface may be up first, and the member must not move there.
  if (isEarly) return { type: "wait", problem: `the member's address ${last.address} is not up yet` };
  const routed = chooseByRoute(facts);
  return routed.type === "use" ? routed : use(last, "the member has used it before, although it is down now");
}

function chooseWanted({ wanted, local, last, isEarly }: AddressFacts): AddressChoice {
  const network = isIP(wanted) !== 0 || wanted.includes("/") ? new Networks([wanted]) : undefined;
  const isWanted = ({ address, device }: InterfaceAddress): boolean =>
    network?.has(address) ?? device === wanted;
  const matches = rank(local.filter(isWanted));
  const chosen = matches.find(({ address }) => address === last?.address) ?? matches[0];
  if (chosen !== undefined) return use(chosen, `--address is ${wanted}`);
  const usable = listUsable(local);
  const mayAppear = usable.length === 0 || (last !== undefined && isWanted(last));
  return {
    type: isEarly && mayAppear ? "wait" : "reject",
    problem: `--address ${wanted} matches no address of this machine, which has ${formatAddresses(usable)}`,
    advice: `${SET_ADDRESS}; to advertise a DNS name or a forwarded address, set etcd's --initial-advertise-peer-urls to https://HOST:2380 instead`,
  };
}

function chooseByRoute({ local, towardsCluster, ofDefaultRoute, isEarly }: AddressFacts): AddressChoice {
  const routed = findStable(findMostCommon(towardsCluster ?? []), local);
  if (routed !== undefined) return use(routed, "it routes to the cluster");
  const usable = listUsable(local);
  const [first] = usable;
  if (first === undefined)
    return {
      type: "wait",
      problem: "this machine has no network address yet",
      advice: "for a cluster on this machine alone, set --address 127.0.0.1",
    };
  const usual = findStable(ofDefaultRoute, local);
  // An IPv6 address is often up before DHCP has supplied the IPv4 address.
  const isObvious = usual !== undefined && usable.length === 1 && isIP(usual.address) === 4;
  if (towardsCluster === undefined && isEarly && !isObvious)
    return {
      type: "wait",
      problem: "the discovery service does not answer, or there is no route to the cluster yet",
    };
  if (usual !== undefined) return use(usual, "it has the default route");
  if (usable.every(({ device }) => device === first.device))
    return use(first, `${first.device} is the only interface`);
  return {
    type: "reject",
    problem: `this machine has no default route, so quorate cannot choose among ${formatAddresses(usable)}`,
    advice: SET_ADDRESS,
  };
}

function use(chosen: InterfaceAddress, reason: string): AddressChoice {
  return { type: "use", chosen, reason };
}

/**
 * Returns the local address `source`, or a stable address on the same interface if `source` is temporary. The kernel
 * prefers a privacy address as the source, but the peers need an address that lasts.
 */
function findStable(
  source: string | undefined,
  local: readonly InterfaceAddress[],
): InterfaceAddress | undefined {
  const found = local.find(({ address }) => address === source);
  return found?.isTemporary ? findSibling(found, local) : found;
}

function findSibling(
  other: InterfaceAddress,
  local: readonly InterfaceAddress[],
): InterfaceAddress | undefined {
  return listUsable(local).find(
    ({ address, device }) => device === other.device && isIP(address) === isIP(other.address),
  );
}

function findMostCommon(sources: readonly string[]): string | undefined {
  const count = (source: string): number => sources.filter((each) => each === source).length;
  return sources.toSorted((a, b) => count(b) - count(a))[0];
}

function listUsable(local: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  // A machine gives itself an address in 169.254.0.0/16 while it waits for DHCP.
  return rank(local.filter(({ address, isLoopback }) => !isLoopback && !address.startsWith("169.254.")));
}

/** IPv4 comes first, and temporary addresses last. */
function rank(addresses: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  const weigh = ({ address, isTemporary }: InterfaceAddress): number => isIP(address) + (isTemporary ? 1 : 0);
  return addresses.toSorted((a, b) => weigh(a) - weigh(b));
}

function formatAddresses(addresses: readonly InterfaceAddress[]): string {
  return addresses.map(({ address, device }) => `${address} (${device})`).join(", ") || "only loopback";
}
