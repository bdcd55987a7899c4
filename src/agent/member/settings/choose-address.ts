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
  /** The machine only hosts it, as for keepalived or kube-vip, so it may be on other machines too, now or later. */
  readonly isFloating?: boolean;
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
  | {
      readonly type: "use";
      readonly chosen: InterfaceAddress;
      readonly reason: string;
      readonly warning?: string;
    }
  | ({ readonly type: "wait" | "reject" } & Problem);

const SET_ADDRESS =
  "set --address (QUORATE_ADDRESS) to an address, a network or an interface of this machine";
const NAME_ADDRESS = "if one of them belongs to this machine for good, set --address to that address";

/** Chooses an address, or says why to wait or to give up. @throws UsageError if `wanted` is an invalid network. */
export function chooseAddress(facts: AddressFacts): AddressChoice {
  const choice = facts.wanted === "" ? chooseUnaided(facts) : chooseWanted(facts);
  if (choice.type !== "use" || isIP(facts.wanted) !== 0) return choice;
  const warning = findDoubt(choice.chosen, facts);
  return warning === undefined ? choice : { ...choice, warning };
}

function chooseUnaided(facts: AddressFacts): AddressChoice {
  const { local, last, isEarly } = facts;
  if (last === undefined) return chooseByRoute(facts);
  const kept = local.find(({ address }) => address === last.address);
  if (kept !== undefined) return use(kept, "the member has used it before");
  if (isEarly) return waitForLast(last);
  const successor = findSibling(last, local);
  if (successor !== undefined) return use(successor, `it has replaced ${last.address} on ${last.device}`);
  const routed = chooseByRoute(facts);
  return routed.type === "use" ? routed : use(last, "the member has used it before, although it is down now");
}

function chooseWanted({ wanted, local, last, isEarly }: AddressFacts): AddressChoice {
  const isWanted = createMatcher(wanted);
  const matches = rank(local.filter(isWanted));
  const reason = `--address is ${wanted}`;
  const named = isIP(wanted) !== 0 ? matches[0] : matches.find(({ address }) => address === last?.address);
  if (named !== undefined) return use(named, reason);
  if (isEarly && last !== undefined && isWanted(last)) return waitForLast(last);
  const chosen = matches.find(isLasting);
  if (chosen !== undefined) return use(chosen, reason);
  if (matches.length > 0)
    return {
      type: isEarly ? "wait" : "reject",
      problem: `--address ${wanted} only matches floating or temporary addresses: ${formatAddresses(matches)}`,
      advice: NAME_ADDRESS,
    };
  const usable = listUsable(local);
  return {
    type: isEarly && usable.length === 0 ? "wait" : "reject",
    problem: `--address ${wanted} matches no address of this machine, which has ${formatAddresses(usable)}`,
    advice: `${SET_ADDRESS}; to advertise a DNS name or a forwarded address, set etcd's --initial-advertise-peer-urls to https://HOST:2380 instead`,
  };
}

function createMatcher(wanted: string): (address: InterfaceAddress) => boolean {
  const network = isIP(wanted) !== 0 || wanted.includes("/") ? new Networks([wanted]) : undefined;
  return ({ address, device }) => network?.has(address) ?? device === wanted;
}

/**
 * At boot, another interface or a floating address may be up before DHCP has answered. While such an address is alone
 * on its interface, it looks like an ordinary one.
 */
function waitForLast({ address }: InterfaceAddress): AddressChoice {
  return { type: "wait", problem: `the member's address ${address} is not up yet` };
}

/** Returns why an address that the operator has not named may be the wrong one. */
function findDoubt(chosen: InterfaceAddress, { wanted, local, last }: AddressFacts): string | undefined {
  const { address } = chosen;
  if (address === last?.address)
    return isLasting(chosen) ? undefined : `${address} is a floating or temporary address`;
  if (last !== undefined) return `the member moves from ${last.address} to ${address}`;
  const isWanted = createMatcher(wanted || chosen.device);
  const rivals = local.filter(
    (each) => each !== chosen && isWanted(each) && isIP(each.address) === isIP(address) && !each.isTemporary,
  );
  return rivals.length === 0 ? undefined : `${formatAddresses(rivals)} would match as well as ${address}`;
}

function chooseByRoute({ local, towardsCluster, ofDefaultRoute, isEarly }: AddressFacts): AddressChoice {
  const routed = findStable(findMostCommon(towardsCluster ?? []), local);
  if (routed !== undefined) return use(routed, "it routes to the cluster");
  const usable = listUsable(local);
  const [first] = usable;
  const fleeting = local.filter((each) => !isLasting(each));
  if (first === undefined && fleeting.length > 0)
    return {
      type: "wait",
      problem: `this machine only has floating or temporary addresses: ${formatAddresses(fleeting)}`,
      advice: NAME_ADDRESS,
    };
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
 * Returns the local address `source`, or else a lasting address on the same interface. The kernel prefers a privacy
 * address as the source, and may also choose a floating one, but the peers need an address that lasts.
 */
function findStable(
  source: string | undefined,
  local: readonly InterfaceAddress[],
): InterfaceAddress | undefined {
  const found = local.find(({ address }) => address === source);
  return found === undefined || isLasting(found) ? found : findSibling(found, local);
}

function isLasting({ isTemporary, isFloating }: InterfaceAddress): boolean {
  return !isTemporary && !isFloating;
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
  const remote = local.filter(({ address, isLoopback }) => !isLoopback && !address.startsWith("169.254."));
  return rank(remote.filter(isLasting));
}

/** IPv4 comes first. */
function rank(addresses: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  return addresses.toSorted((a, b) => isIP(a.address) - isIP(b.address));
}

function formatAddresses(addresses: readonly InterfaceAddress[]): string {
  return addresses.map(({ address, device }) => `${address} (${device})`).join(", ") || "only loopback";
}
