/** The processes of a local cluster and their command lines. Pure. */

/** Both ports are on 127.0.0.1 and form one claimed pair, so `peerPort` is `clientPort + 1`. */
export interface LocalMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** Set in a signed cluster, whose members run under `quorate join` and use TLS. */
  readonly agentPort?: number;
  /** Set in a restored cluster, whose members use TLS without an agent. */
  readonly hasTls?: true;
}

export interface ServicePorts {
  readonly servicePort: number;
  readonly dnsPort: number;
}

export interface Plan extends ServicePorts {
  /** The number of founders, which come first in `members`. The other members become proxies. */
  readonly size: number;
  readonly members: readonly LocalMember[];
  /**
   * A static cluster lists its members in their flags, and a restored one gets their data from a backup. Neither runs a
   * service.
   */
  readonly bootstrap: "token" | "dns" | "signed" | "static" | "restored";
  /** A real etcd to run as members; empty for `quorate node`. */
  readonly etcd: string;
  /** Empty until the service has issued a token. For a signed token, this is its page, which holds no secret. */
  readonly discoveryUrl: string;
  /** The token's DNS domain, as the service reported it. Only DNS bootstrap has one. */
  readonly domain?: string;
}

/** The process name of the discovery service. */
export const SERVICE = "discovery";
/** The folder for the files of a private network. */
export const NETWORK = "network";
/** The limit for `size`, and for the extra members. */
export const MEMBERS_MAX = 9;
/** The smallest cluster that can heal. A smaller one loses its quorum when it loses one machine. */
export const HEALING_SIZE_MIN = 3;

/** Returns `infra1`, `infra2`, and so on. */
export function listMemberNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_value, at) => `infra${at + 1}`);
}

export const formatClientAddress = ({ clientPort }: LocalMember): string => `127.0.0.1:${clientPort}`;
export const formatClientUrl = (member: LocalMember): string =>
  `${member.agentPort !== undefined || member.hasTls ? "https" : "http"}://${formatClientAddress(member)}`;
export const formatServiceUrl = ({ servicePort }: ServicePorts): string => `http://127.0.0.1:${servicePort}`;
export const formatDnsAddress = ({ dnsPort }: ServicePorts): string => `127.0.0.1:${dnsPort}`;
export const getFounders = ({ members, size }: Plan): readonly LocalMember[] => members.slice(0, size);
export const getExtraMembers = ({ members, size }: Plan): readonly LocalMember[] => members.slice(size);
export const hasService = ({ bootstrap }: Plan): boolean =>
  bootstrap !== "static" && bootstrap !== "restored";
/** Whether a real etcd looks up the SRV records. It needs its own resolver then, because it has no `--name-server`. */
export const usesOwnResolver = ({ bootstrap, etcd }: Plan): boolean => bootstrap === "dns" && etcd !== "";

/** Returns the options for creating the token. For DNS bootstrap, the members must be listed in advance. */
export function buildTokenOptions(plan: Plan): {
  readonly size: number;
  readonly members: string[];
  readonly clientPort: number | undefined;
} {
  return {
    size: plan.size,
    members: plan.bootstrap === "dns" ? listFounderUrls(plan) : [],
    // The ports of a single member show no convention, so its client record would only appear after the service's next look.
    clientPort: plan.size === 1 ? plan.members[0]?.clientPort : undefined,
  };
}

/** Returns `NAME=PEER_URL` for each founder. */
function listFounderUrls(plan: Plan): string[] {
  return getFounders(plan).map((member) => `${member.name}=${formatPeerUrl(plan, member)}`);
}

export function listServiceArguments(ports: ServicePorts, dataDir: string): readonly string[] {
  return [
    "serve",
    `--listen-http=${formatServiceUrl(ports)}`,
    `--listen-dns=${formatDnsAddress(ports)}`,
    `--data-dir=${dataDir}`,
  ];
}

/** Returns the words between `quorate` and the member's own command. */
export function listAgentArguments({ agentPort }: LocalMember, joinUrlFile: string): readonly string[] {
  return [
    "join",
    `--secret-file=${joinUrlFile}`,
    `--agent-port=${agentPort}`,
    // The default of five minutes is too long to wait for in a local cluster.
    "--replace-after=2s",
    // With such a short delay, a new machine may also remove a member that was only killed. That member must be able to
    // rejoin.
    "--rejoin",
    "--",
  ];
}

/** Returns flags that work for both `quorate node` and etcd. */
export function listMemberFlags(
  plan: Plan,
  member: LocalMember,
  dataDir: string,
  more: readonly string[],
): readonly string[] {
  // An agent derives the listen URLs from the advertised ones, and stays on 127.0.0.1 with them.
  const hasAgent = plan.bootstrap === "signed";
  return [
    `--name=${member.name}`,
    `--data-dir=${dataDir}`,
    ...(hasAgent ? [] : [`--listen-peer-urls=${formatPeerUrl(plan, member)}`]),
    `--initial-advertise-peer-urls=${formatPeerUrl(plan, member)}`,
    ...(hasAgent ? [] : [`--listen-client-urls=${formatClientUrl(member)}`]),
    `--advertise-client-urls=${formatClientUrl(member)}`,
    ...listDiscoveryFlags(plan, member),
    ...more,
  ];
}

/**
 * Whether to turn on the v2 API, which the examples in many guides use. Signed and restored clusters imitate production,
 * where it is off, and their backups would not contain v2 keys.
 * @param etcdVersion The output of a real etcd's `--version`. etcd 3.6 removed the API and its flag.
 * @param more The user's flags for the members. They win if they decide about v2.
 */
export function enablesV2({ bootstrap, etcd }: Plan, etcdVersion: string, more: readonly string[]): boolean {
  if (bootstrap === "signed" || bootstrap === "restored") return false;
  if (/(?:^| )--?(?:enable-v2|v2-deprecation|cluster-version[= ]3\.[67])/.test(more.join(" "))) return false;
  return etcd === "" || /^etcd Version: 3\.[45]\./m.test(etcdVersion);
}

function listDiscoveryFlags(plan: Plan, member: LocalMember): readonly string[] {
  if (plan.bootstrap === "signed" || plan.bootstrap === "restored") return [];
  if (plan.bootstrap === "static") return [`--initial-cluster=${listFounderUrls(plan).join(",")}`];
  if (plan.bootstrap === "token") return [`--discovery=${plan.discoveryUrl}`];
  const srv = [
    usesOwnResolver(plan) ? "--peer-auto-tls" : `--name-server=${formatDnsAddress(plan)}`,
    `--discovery-srv=${plan.domain}`,
  ];
  // DNS bootstrap has no fallback to a proxy, so extra members need the flag.
  return getExtraMembers(plan).includes(member) ? [...srv, "--proxy=on"] : srv;
}

/**
 * Returns a member's peer URL. A real etcd with DNS bootstrap gets https, because etcd 3.4 reads only the SRV records
 * for https.
 */
export function formatPeerUrl(plan: Plan, member: LocalMember): string {
  const hasTls = plan.bootstrap === "signed" || member.hasTls || usesOwnResolver(plan);
  return `${hasTls ? "https" : "http"}://127.0.0.1:${member.peerPort}`;
}
