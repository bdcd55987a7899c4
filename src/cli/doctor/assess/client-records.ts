/** Reports client SRV records that lead to another cluster, or to a host or port at which their member does not serve. Pure. */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, unchecked } from "../finding.ts";
import { classifyReach, getUrlHost } from "../hosts.ts";

/** What doctor has found at the URL that a client record stands for. */
export interface RecordFacts {
  readonly url: string;
  /** The name and the addresses of its host. */
  readonly hosts: readonly string[];
  /** Whether a TLS server listens there, but doctor lacks the files to talk to it. */
  readonly isLocked: boolean;
  /** Whether its machine has refused the connection. */
  readonly isRefused: boolean;
  /** Undefined unless etcd has answered. */
  readonly clusterId?: bigint | undefined;
  /** The peer URLs of that cluster, if it has listed them. */
  readonly peerUrls: readonly string[];
}

export interface RecordedMember {
  /** Empty if it has never started. */
  readonly clientUrls: readonly string[];
  /** The names and the addresses of its peer hosts. */
  readonly hosts: readonly string[];
  readonly isUp: boolean;
  /** What doctor has found at its client URLs on other hosts. They are only asked if a record does not answer. */
  readonly elsewhere: readonly RecordFacts[];
}

/** The cluster that most peers belong to. */
export interface Running {
  readonly clusterId: bigint;
  readonly members: readonly RecordedMember[];
}

export const SYNC_TOKEN = "run `quorate token sync URL --endpoints CLIENT_URL`";

/**
 * @param ownId The cluster that the records should lead to, if it is known.
 * @param overridesObserved Whether the token's settings keep the records from following the cluster.
 */
export function* assessClientRecords(
  records: readonly RecordFacts[],
  ownId: bigint | undefined,
  running: Running | undefined,
  overridesObserved = false,
): Generator<Finding> {
  const strays: string[] = [];
  for (const record of records) {
    // A stranger may reject doctor's client certificate, and still name its cluster at the peer port.
    const isAtRunning = listNeighbours(record, running).some(({ isUp }) => isUp);
    const clusterId = record.clusterId ?? (isAtRunning ? running?.clusterId : undefined);
    if (clusterId !== undefined && clusterId !== ownId)
      strays.push(`${record.url} belongs to cluster ${formatId(clusterId)}`);
  }
  if (ownId !== undefined && strays.length > 0)
    yield error(
      "client_srv_other_cluster",
      `the client SRV records send clients of cluster ${formatId(ownId)} to another cluster: ${strays.join(", ")}`,
      `if the token's service cannot see the cluster, ${SYNC_TOKEN}, after a restore with --switch-cluster; if only the port is wrong, run \`quorate token set URL --client-port PORT\`; in a zone of your own, correct the _etcd-client records`,
    );
  if (running === undefined || running.clusterId !== ownId) return;
  const dead = records.filter(({ clusterId, isLocked }) => clusterId === undefined && !isLocked);
  const misplaced = dead.filter((record) => listServedUrls(record, running).length > 0);
  if (misplaced.length > 0)
    yield error(
      "client_srv_unserved",
      `the client SRV records lead to ${formatUrls(misplaced)}, but the members serve clients at ${[...new Set(misplaced.flatMap((record) => listServedUrls(record, running)))].join(", ")}, so clients that use the records fail`,
      `run \`quorate token set URL --client-host advertised${overridesObserved ? " --client-port=0 --client-scheme=" : ""}\`, and ${SYNC_TOKEN} unless its service sees the cluster; in a zone of your own, correct the _etcd-client records`,
    );
  const local = dead.filter((record) => isServedLocally(record, running));
  if (local.length > 0)
    yield error(
      "client_srv_unserved",
      `the client SRV records lead to ${formatUrls(local)}, but the members there refuse the connection and only advertise local client URLs, so clients that use the records fail`,
      "add each machine's address to its --listen-client-urls and --advertise-client-urls, and restart the members one at a time",
    );
  const others = records.filter((record) => !misplaced.includes(record) && !local.includes(record));
  yield* assessPorts(others, running, overridesObserved);
}

/** Returns the URLs on other hosts at which the members behind a record serve. A TLS server that doctor cannot talk to counts. */
function listServedUrls(record: RecordFacts, running: Running): readonly string[] {
  return listMembersBehind(record, running)
    .flatMap(({ elsewhere }) => elsewhere)
    .filter(({ hosts }) => !hosts.some((host) => record.hosts.includes(host)))
    .filter(
      ({ clusterId, isLocked }) => clusterId === running.clusterId || (clusterId === undefined && isLocked),
    )
    .map(({ url }) => url);
}

/** Many members advertise etcd's default, localhost, and still listen on every address. So only a refusal counts. */
function isServedLocally(record: RecordFacts, running: Running): boolean {
  const isLocal = (url: string): boolean => classifyReach(url) !== "network";
  return (
    record.isRefused &&
    !record.hosts.some(isLoopbackHost) &&
    listMembersBehind(record, running).some(
      ({ clientUrls }) => clientUrls.every(isLocal) && clientUrls.some((url) => hasSamePort(url, record)),
    )
  );
}

/** Returns no member if one of those that the record may stand for is down, because that would explain its failure. */
function listMembersBehind(record: RecordFacts, running: Running): readonly RecordedMember[] {
  const neighbours = listNeighbours(record, running);
  const matching = neighbours.filter(({ clientUrls }) => clientUrls.some((url) => hasSamePort(url, record)));
  const members = matching.length > 0 ? matching : neighbours;
  return members.every(({ isUp }) => isUp) ? members : [];
}

/**
 * Returns the URL at which doctor asks a member for its health. Behind NAT or a proxy, and on localhost, its own client URL
 * only works from its own network, so its record is used if that answers.
 * @param lacksTls Whether doctor has no files with which it could have opened a locked record.
 */
export function chooseEndpoint(
  member: RecordedMember,
  records: readonly RecordFacts[],
  running: Running,
  lacksTls: boolean,
): string | undefined {
  const [advertised] = member.clientUrls;
  if (advertised === undefined || member.hosts.includes(getUrlHost(advertised).toLowerCase()))
    return advertised;
  const record = records.find((each) => {
    const [only, other] = listMembersBehind(each, running);
    const answers =
      each.clusterId === undefined ? each.isLocked && lacksTls : each.clusterId === running.clusterId;
    return answers && only === member && other === undefined;
  });
  return record?.url ?? advertised;
}

/**
 * A record that does not answer proves nothing, because its member may be down. Nor does a port that no member
 * advertises, because NAT may translate it. Only both together do, and only while a member on that host is up.
 */
function* assessPorts(
  records: readonly RecordFacts[],
  running: Running | undefined,
  overridesObserved: boolean,
): Generator<Finding> {
  const listAdvertised = (record: RecordFacts): readonly string[] =>
    listNeighbours(record, running).flatMap(listPublishableUrls);
  const wrong = records.filter((record) => {
    const neighbours = listNeighbours(record, running);
    return (
      record.clusterId === undefined &&
      neighbours.some(({ isUp }) => isUp) &&
      neighbours.every(({ clientUrls }) => clientUrls.length > 0) &&
      !listAdvertised(record).some((url) => describePort(url) === describePort(record.url))
    );
  });
  const advertised = [...new Set(wrong.flatMap(listAdvertised))];
  if (advertised[0] === undefined) return;
  const published = new Set(wrong.map(({ url }) => describePort(url)));
  const what = `the client SRV records say ${[...published].join(" and ")}, but members advertise ${advertised.join(", ")}`;
  if (wrong.every(({ isLocked }) => isLocked)) {
    const fix = "pass --cacert, --cert and --key, so that doctor can see who answers there";
    yield unchecked("client_srv_differs", what, fix);
    return;
  }
  const [first] = advertised;
  const { scheme, port } = parseUrl(first);
  // A few hosts may be strangers, and their port would send every client to them.
  const agreeing = records.filter((record) =>
    listNeighbours(record, running)
      .filter(({ isUp }) => isUp)
      .flatMap(listPublishableUrls)
      .some((url) => describePort(url) === describePort(first)),
  );
  const pin =
    agreeing.length * 2 > records.length
      ? `if all members use that port and scheme, run \`quorate token set URL --client-scheme ${quoteForShell(scheme)} --client-port ${quoteForShell(port)}\`; otherwise`
      : "check that those members are your cluster's, because doctor has not found their port on most of the records' hosts; then";
  const mayLeak = scheme === "https" && wrong.some(({ url }) => url.startsWith("http:"));
  yield error(
    "client_srv_differs",
    `${what}, so clients that use the records fail${mayLeak ? ", and may send their password unencrypted" : ""}`,
    overridesObserved
      ? "run `quorate token set URL --client-port=0 --client-scheme=`, so that the records follow the members"
      : `${pin} remove any client-port and client-scheme from the token, and ${SYNC_TOKEN} unless its service sees the cluster; in a zone of your own, correct the _etcd-client records`,
  );
}

function listNeighbours({ hosts }: RecordFacts, running: Running | undefined): readonly RecordedMember[] {
  const isThere = (place: Pick<RecordFacts, "hosts">): boolean =>
    place.hosts.some((host) => hosts.includes(host));
  const members = running?.members ?? [];
  const peers = members.filter(isThere);
  // With `client-host=advertised`, a record leads to the host of a client URL.
  return peers.length > 0 ? peers : members.filter(({ elsewhere }) => elsewhere.some(isThere));
}

function formatUrls(records: readonly RecordFacts[]): string {
  return records.map(({ url }) => url).join(", ");
}

function hasSamePort(url: string, record: RecordFacts): boolean {
  return getUrlHost(url) !== "" && parseUrl(url).port === parseUrl(record.url).port;
}

function describePort(url: string): string {
  const { scheme, port } = parseUrl(url);
  return `${scheme} on port ${port}`;
}

/** A loopback URL only counts if the member has no other. */
function listPublishableUrls({ clientUrls }: RecordedMember): readonly string[] {
  const valid = clientUrls.filter((url) => url.startsWith("http") && getUrlHost(url) !== "");
  const remote = valid.filter((url) => classifyReach(url) !== "local");
  return remote.length > 0 ? remote : valid;
}
