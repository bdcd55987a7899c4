/**
 * The names and ports that a token's page gives to members. The start commands and the commands that check the
 * cluster both use this plan, because members register no client URLs. Pure.
 */

import type { FoundingCluster, Scheme, TokenCluster } from "#discovery/rules/cluster.ts";
import { getWantedSize, listCurrentVoters } from "#discovery/rules/current-members.ts";
import { parseKnownUrls } from "#discovery/rules/peer-url.ts";
import { FNV_OFFSET_BASIS, fnvHashText } from "#lib/bytes/fnv.ts";
import { isLoopbackHost } from "#lib/local-host.ts";

export interface PlannedMember {
  /** Undefined stands for the host name of the machine that runs the command. */
  readonly name: string | undefined;
  readonly peerScheme: Scheme;
  readonly clientScheme: Scheme;
  /** The advertised host, with brackets around an IPv6 address. */
  readonly host: string;
  readonly peerPort: number;
  readonly clientPort: number;
}

/**
 * Each token gets one of 400 blocks of ports, so that two tokens rarely collide. The blocks avoid etcd's defaults,
 * `quorate up`, the guides' ports (12379, 22379, 32379, …) and the system's ephemeral ports.
 */
const FIRST_PORT = 24_000;
const BLOCKS = 400;
const BLOCK_PORTS = 20;
/** The number of members that fit in one block. */
const LOCAL_MEMBERS_MAX = BLOCK_PORTS / 2 - 1;

/** Returns the scheme of the members' peer URLs, which is http until the first member is known. */
export function getPeerScheme(cluster: TokenCluster): Scheme {
  // Each row of a DNS token's page asks, so listing its members here would take quadratic time.
  const url =
    cluster.kind === "dns" ? cluster.members[0]?.peerUrl : listCurrentVoters(cluster)[0]?.peerUrls[0];
  return /^https:/i.test(url ?? "") ? "https" : "http";
}

/** Returns the scheme that the token's client SRV records promise. */
export function getClientScheme(cluster: TokenCluster): Scheme {
  return cluster.settings.clientScheme ?? getPeerScheme(cluster);
}

/** Returns members for one machine, on the ports that `seed` selects. */
function planLocalMembers(seed: string, count: number): readonly PlannedMember[] {
  const first = FIRST_PORT + (fnvHashText(seed, FNV_OFFSET_BASIS) % BLOCKS) * BLOCK_PORTS;
  return Array.from({ length: count }, (_, at) => ({
    name: `local${at + 1}`,
    peerScheme: "http",
    clientScheme: "http",
    host: "127.0.0.1",
    clientPort: first + 2 * at + 1,
    peerPort: first + 2 * at + 2,
  }));
}

/** Returns members for an example. Those for the visitor's own machine can be started as they are. */
export function listExampleMembers(count: number, isLocal: boolean): readonly PlannedMember[] {
  return planLocalMembers("example", count).map((member, at) =>
    isLocal ? member : { ...member, name: `infra${at + 1}`, host: `10.0.1.${11 + at}`, peerPort: 2380 },
  );
}

/**
 * Returns the registered or listed voters. Members on one machine cannot share a client port, so each is assumed to
 * use the port below its peer port, like etcd's 2379 and 2380.
 */
export function listKnownMembers(cluster: TokenCluster, defaultClientPort: number): readonly PlannedMember[] {
  const voters = listCurrentVoters(cluster).flatMap((member) =>
    parseKnownUrls(member.peerUrls)
      .slice(0, 1)
      .map((url) => ({ member, url })),
  );
  const peerPorts = new Set(voters.map(({ url }) => url.port));
  const spare = planLocalMembers(cluster.token, voters.length);
  const byHost = Map.groupBy(voters, ({ url }) => url.host);
  const clientScheme = getClientScheme(cluster);
  return voters.map(({ member, url: { scheme, host: bare, port } }, at) => {
    const host = bare.includes(":") ? `[${bare.replace("%", "%25")}]` : bare;
    const isGuessed =
      isLoopbackHost(host) && (cluster.settings.clientPort === undefined || port >= FIRST_PORT);
    const isShared = isGuessed || byHost.get(bare)?.length !== 1;
    const ownPort = (peerPorts.has(port - 1) ? spare[at]?.clientPort : undefined) ?? port - 1;
    const clientPort = isShared ? ownPort : (cluster.settings.clientPort ?? defaultClientPort);
    return {
      name: member.name,
      peerScheme: scheme,
      clientScheme,
      host,
      peerPort: port,
      clientPort,
    };
  });
}

export function fitsOneMachine(cluster: TokenCluster, known: readonly PlannedMember[]): boolean {
  return (
    getWantedSize(cluster) <= LOCAL_MEMBERS_MAX &&
    known.every(({ peerScheme, host }) => peerScheme === "http" && isLoopbackHost(host))
  );
}

/** Returns the members that would complete the cluster on one machine, or undefined if it cannot run on one. */
export function planMissingLocalMembers(
  cluster: FoundingCluster,
  known: readonly PlannedMember[],
): readonly PlannedMember[] | undefined {
  if (!fitsOneMachine(cluster, known)) return undefined;
  const free = planLocalMembers(cluster.token, LOCAL_MEMBERS_MAX).filter((local) =>
    known.every(
      ({ name, peerPort, clientPort }) =>
        name !== local.name && peerPort !== local.peerPort && clientPort !== local.clientPort,
    ),
  );
  const clientScheme = getClientScheme(cluster);
  return free.slice(0, cluster.size - known.length).map((member) => ({ ...member, clientScheme }));
}

/** Plans a proxy on loopback. Beside members on the same machine, it gets the last client port of the token's block. */
export function planProxy(cluster: TokenCluster, known: readonly PlannedMember[]): PlannedMember {
  const schemes = { peerScheme: getPeerScheme(cluster), clientScheme: getClientScheme(cluster) };
  const isLocal = known.every(({ host }) => isLoopbackHost(host));
  const local = isLocal ? planLocalMembers(cluster.token, LOCAL_MEMBERS_MAX + 1).at(-1) : undefined;
  if (local !== undefined) return { ...local, ...schemes, name: "proxy" };
  return { ...schemes, name: undefined, host: "127.0.0.1", peerPort: 2380, clientPort: 2379 };
}

export function formatPlannedPeerUrl({ peerScheme, host, peerPort }: PlannedMember): string {
  return `${peerScheme}://${host}:${peerPort}`;
}

/** Returns the `NAME=PEER_URL` with which a DNS token lists a member. */
export function formatListedMember(member: PlannedMember): string {
  return `${member.name}=${formatPlannedPeerUrl(member)}`;
}

export function formatPlannedClientUrl({ clientScheme, host, clientPort }: PlannedMember): string {
  return `${clientScheme}://${host}:${clientPort}`;
}
