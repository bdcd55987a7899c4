/**
 * Joins a running cluster to which this member has been added (`--initial-cluster-state existing`). Source: etcd
 * `server/etcdserver/cluster_util.go`, `membership/cluster.go` (ValidateClusterAndAssignIDs).
 */

import type { Logger } from "pino";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { ETCD_VERSION, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { AddressResolver } from "#lib/resolver.ts";
import { checkUnique, getOwnPeerUrls } from "./cluster-checks.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { areSameUrls, findUrlDifference } from "./same-urls.ts";
import { tryEachUrl } from "./try-each-url.ts";

/** Source: etcd `cluster_util.go` (GetClusterFromRemotePeers). */
const REQUEST_TIMEOUT_MS = 10_000;

export interface ExistingCluster extends Cluster {
  readonly memberId: bigint;
}

export interface ExistingTools {
  readonly client: ClusterClient;
  readonly resolver: AddressResolver;
  readonly logger: Logger;
}

/**
 * Fetches the running cluster's members, finds this member among them, and checks the cluster version.
 * @throws RefusedError local_name, duplicate_url, cluster_unreachable, members_differ or incompatible, with etcd's
 * messages.
 */
export async function joinExisting(
  cluster: InitialCluster,
  name: string,
  tools: ExistingTools,
  newestVersion = ETCD_VERSION,
): Promise<ExistingCluster> {
  const own = getOwnPeerUrls(cluster, name);
  checkUnique(cluster);
  const others = [...cluster.members].filter(([each]) => each !== name);
  const remote = await fetchMembers(others.flatMap(([, urls]) => urls).toSorted(), tools);
  const matched = await matchMembers(remote.members, cluster, tools.resolver);
  const self = remote.members.find((member) => matched.get(member) === name);
  if (self === undefined)
    throw membersDifferError(remote.members, `no member has the peer URL ${own.join(",")}`);
  await checkVersions(
    remote.members.filter((member) => member !== self),
    newestVersion,
    tools,
  );
  return { clusterId: remote.clusterId, memberId: self.id, members: remote.members };
}

async function fetchMembers(urls: readonly string[], { client, logger }: ExistingTools): Promise<Cluster> {
  const remote = await tryEachUrl(
    urls,
    (url) => client.fetchMembers(url, REQUEST_TIMEOUT_MS),
    (url, error) => logger.warn({ address: `${url}/members`, error }, "failed to get cluster response"),
  );
  if (remote !== undefined) return remote;
  throw new RefusedError(
    "cluster_unreachable",
    "cannot fetch cluster info from peer urls: " +
      "could not retrieve cluster information from the given URLs",
    {
      advice:
        `${urls.length === 0 ? "--initial-cluster lists no other members" : `none of ${urls.join(", ")} answers`}: --initial-cluster must list all members as \`etcdctl member add\` printed ` +
        "them",
    },
  );
}

/** Maps each member of the running cluster to its name in `--initial-cluster`. */
export async function matchMembers(
  remote: readonly Member[],
  { members }: InitialCluster,
  resolver: AddressResolver,
): Promise<ReadonlyMap<Member, string>> {
  if (remote.length !== members.size) {
    throw membersDifferError(
      remote,
      `member count is unequal: the cluster has ${remote.length}, --initial-cluster has ${members.size}`,
      "run `etcdctl member add` first, and use the list that it prints",
    );
  }
  const found = new Map<Member, string>();
  for (const member of remote) {
    // Compare the text first, because resolving a name can take many retries.
    const same = [...members].find(([, urls]) => areSameUrls(urls, member.peerUrls))?.[0];
    found.set(member, same ?? (await matchByAddress(member, remote, members, resolver)));
  }
  return found;
}

async function matchByAddress(
  member: Member,
  remote: readonly Member[],
  members: InitialCluster["members"],
  resolver: AddressResolver,
): Promise<string> {
  let last = "";
  for (const [name, urls] of members) {
    const difference = await findUrlDifference(member.peerUrls, urls, resolver);
    if (difference === undefined) return name;
    last = difference;
  }
  throw membersDifferError(
    remote,
    `PeerURLs: no match found for existing member (${formatId(member.id)}, [${member.peerUrls.join(" ")}]), last resolver error (${last})`,
  );
}

function membersDifferError(remote: readonly Member[], why: string, advice?: string): RefusedError {
  const shown = remote.map(({ id, peerUrls }) => `${formatId(id)}=${peerUrls.join(",")}`).join(" ");
  return new RefusedError("members_differ", `error validating peerURLs {${shown}}: ${why}`, { advice });
}

/** Checks that at least one member reports a cluster version, and that this node supports every reported version. */
async function checkVersions(
  others: readonly Member[],
  newestVersion: string,
  { client, logger }: ExistingTools,
): Promise<void> {
  const least = parseVersionNumber(MIN_CLUSTER_VERSION) ?? 0;
  const most = parseVersionNumber(newestVersion) ?? 0;
  let hasVersion = false;
  for (const member of others) {
    const cluster = await fetchClusterVersion(member, client, logger);
    const version = parseVersionNumber(cluster);
    if (version === undefined) continue;
    const isTooHigh = version > most && !(version === most + 1 && (await isDowngrading(member, client)));
    if (version < least || isTooHigh) {
      throw new RefusedError(
        "incompatible",
        `incompatible with current running cluster: member ${formatId(member.id)} reports version ${cluster}, but this member ` +
          `supports ${MIN_CLUSTER_VERSION} to ${newestVersion.replace(/\.\d+$/, ".0")} (--cluster-version)`,
      );
    }
    hasVersion = true;
  }
  if (!hasVersion) {
    throw new RefusedError(
      "incompatible",
      "incompatible with current running cluster: no member reported the cluster version",
      { advice: "check that the members are running and have a leader" },
    );
  }
}

async function fetchClusterVersion(
  { id, peerUrls }: Member,
  client: ClusterClient,
  logger: Logger,
): Promise<string> {
  const warn = (url: string, error: unknown): void =>
    logger.warn({ "remote-member-id": formatId(id), address: `${url}/version`, error }, MSG.versionUnknown);
  return (
    (await tryEachUrl(peerUrls, (url) => client.fetchVersion(url, REQUEST_TIMEOUT_MS), warn))?.cluster ?? ""
  );
}

/**
 * Asks whether a downgrade is enabled, which allows the cluster version to be one minor version ahead of this node.
 * Call it only if the versions differ in that way: etcd needs a linearizable read to respond, and the cluster may lack
 * a quorum until this member joins.
 */
async function isDowngrading(member: Member, client: ClusterClient): Promise<boolean> {
  return (
    (await tryEachUrl(member.peerUrls, (url) => client.isDowngradeEnabled(url, REQUEST_TIMEOUT_MS))) ?? false
  );
}

/** Converts `3.5.16` to 3005. @returns undefined for other text, such as `not_decided`. */
function parseVersionNumber(text: string): number | undefined {
  const match = /^(\d{1,3})\.(\d{1,3})\.\d+/.exec(text);
  return match === null ? undefined : Number(match[1]) * 1000 + Number(match[2]);
}
