/** The processes of a local cluster and their command lines. Pure. */
import type { NewToken } from "#client/client-types.ts";

export interface PlannedMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
}

export interface Plan {
  /** The first `size` members found the cluster. The others become proxies. */
  readonly size: number;
  readonly members: readonly PlannedMember[];
  readonly bootstrap: "token" | "dns";
  /** A real etcd to run as members; empty for `quorate node`. */
  readonly etcd: string;
  readonly servicePort: number;
  readonly dnsPort: number;
  /** Empty until the service has issued a token. */
  readonly discoveryUrl: string;
}

/** The process name of the discovery service. */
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

/** DNS bootstrap needs the members to be declared in advance. */
export function newTokenOf(plan: Plan): NewToken {
  const declared = plan.bootstrap === "dns" ? foundersOf(plan) : [];
  return { size: plan.size, members: declared.map((member) => `${member.name}=${peerUrl(plan, member)}`) };
}

export function serviceArguments(plan: Plan, dataDir: string): readonly string[] {
  return [
    "serve",
    `--listen-http=${serviceUrl(plan)}`,
    `--listen-dns=127.0.0.1:${plan.dnsPort}`,
    `--dns-zone=${ZONE}`,
    // DNS threads would only delay the start, since a single cluster uses the service.
    "--dns-threads=0",
    `--data-dir=${dataDir}`,
  ];
}

/** Points `quorate node` at the service's DNS port, which the system resolver does not know. */
export function memberVariables({ bootstrap, dnsPort }: Plan): Readonly<Record<string, string>> {
  return bootstrap === "dns" ? { QUORATE_NAME_SERVER: `127.0.0.1:${dnsPort}` } : {};
}

/** Returns flags that work for both `quorate node` and etcd. */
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
  // DNS bootstrap has no fallback to a proxy, so extra members need the flag.
  return extrasOf(plan).includes(member) ? [srv, "--proxy=on"] : [srv];
}

/** SRV records need a host name, and every machine resolves `localhost`. */
function peerUrl({ bootstrap }: Plan, { peerPort }: PlannedMember): string {
  return `http://${bootstrap === "dns" ? "localhost" : "127.0.0.1"}:${peerPort}`;
}
