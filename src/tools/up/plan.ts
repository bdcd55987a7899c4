/** What a cluster on one machine consists of, and the command line of each of its processes. Pure. */

export interface PlannedMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
}

export interface Plan {
  /** The first members: these many of `members`. The others find the cluster full, and become proxies. */
  readonly size: number;
  readonly members: readonly PlannedMember[];
  /** How they find each other. */
  readonly bootstrap: "token" | "dns";
  /** A real etcd to run as members; empty for `quorate node`. */
  readonly etcd: string;
  readonly servicePort: number;
  readonly dnsPort: number;
  /** As the service handed it out; empty until then. */
  readonly discoveryUrl: string;
}

/** The discovery service among the processes. */
export const SERVICE = "discovery";
const ZONE = "discovery.internal";

export function memberNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_value, at) => `infra${at + 1}`);
}

export const clientAddress = ({ clientPort }: PlannedMember): string => `127.0.0.1:${clientPort}`;
export const clientUrl = (member: PlannedMember): string => `http://${clientAddress(member)}`;
export const serviceUrl = ({ servicePort }: Plan): string => `http://127.0.0.1:${servicePort}`;
export const foundersOf = ({ members, size }: Plan): readonly PlannedMember[] => members.slice(0, size);
export const extrasOf = ({ members, size }: Plan): readonly PlannedMember[] => members.slice(size);

/** What to ask the service for: a token that, for DNS, knows its members before they run. */
export function newTokenPath(plan: Plan): string {
  const declared = foundersOf(plan).map(
    (member) => `&member=${encodeURIComponent(`${member.name}=${peerUrl(plan, member)}`)}`,
  );
  return `/new?size=${plan.size}${plan.bootstrap === "dns" ? declared.join("") : ""}`;
}

/** Arguments of `quorate`. @param dataDir Where it keeps its registry. */
export function serviceArguments(plan: Plan, dataDir: string): readonly string[] {
  return [
    "serve",
    `--listen-http=${serviceUrl(plan)}`,
    `--listen-dns=127.0.0.1:${plan.dnsPort}`,
    `--dns-zone=${ZONE}`,
    // One cluster asks it: threads of its own would only delay the start.
    "--dns-threads=0",
    `--data=${dataDir}`,
  ];
}

/** Variables of `quorate node`: no resolver of this machine knows the service. */
export function memberVariables({ bootstrap, dnsPort }: Plan): Readonly<Record<string, string>> {
  return bootstrap === "dns" ? { QUORATE_NAME_SERVER: `127.0.0.1:${dnsPort}` } : {};
}

/** Flags of `quorate node`, and of etcd. @param more Whatever else each member is to be told. */
export function memberFlags(
  plan: Plan,
  member: PlannedMember,
  dataDir: string,
  more: readonly string[],
): readonly string[] {
  return [
    `--name=${member.name}`,
    `--data-dir=${dataDir}`,
    `--listen-peer-urls=http://127.0.0.1:${member.peerPort}`,
    `--initial-advertise-peer-urls=${peerUrl(plan, member)}`,
    `--listen-client-urls=${clientUrl(member)}`,
    `--advertise-client-urls=${clientUrl(member)}`,
    ...discoveryFlags(plan, member),
    ...more,
  ];
}

function discoveryFlags(plan: Plan, member: PlannedMember): readonly string[] {
  if (plan.bootstrap === "token") return [`--discovery=${plan.discoveryUrl}`];
  const token = plan.discoveryUrl.slice(plan.discoveryUrl.lastIndexOf("/") + 1);
  const srv = `--discovery-srv=${token}.${ZONE}`;
  // Nobody tells those that DNS does not name that the cluster is full.
  return extrasOf(plan).includes(member) ? [srv, "--proxy=on"] : [srv];
}

/** SRV records hold names; this one every machine resolves by itself. */
function peerUrl({ bootstrap }: Plan, { peerPort }: PlannedMember): string {
  return `http://${bootstrap === "dns" ? "localhost" : "127.0.0.1"}:${peerPort}`;
}
