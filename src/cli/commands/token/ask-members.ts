/** One look of `quorate token sync`: asks the client ports for their members, and then the members that those name. */

import { formatEndpoint, parseEndpoints } from "#discovery/rules/dns/endpoint.ts";
import type { SyncMember, SyncView } from "#discovery-api/messages/sync.ts";
import { SYNC_VIEW, SYNC_VIEWS_MAX } from "#discovery-api/messages/sync-schemas.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { fetchMemberList } from "#etcd-api/client/fetch-member-list.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import type { OperatorAccess } from "#etcd-api/client/member-credentials.ts";
import { getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getErrorMessage, RefusedError } from "#lib/errors.ts";
import { isLocalHost } from "#lib/local-host.ts";
import { matchesSchema } from "#lib/schema.ts";

/** A longer list counts as no answer, so that a stranger cannot make our request too large for the service. */
const ANSWER_BYTES_MAX = 16 * 1024;
/** The first round asks the given URLs, and each further one the members that have been named since. */
const ROUNDS_MAX = 3;
const TLS_FAILURE = /\b(?:tls|x509): /;

type Named = Pick<SyncMember, "peer_urls" | "client_urls"> & { readonly id?: string | undefined };

export interface Asking {
  readonly access: OperatorAccess;
  readonly timeoutMs: number;
  /** The cluster whose members to ask. If it is not known yet, those of any cluster are asked. */
  readonly clusterId: string | undefined;
  /** The members to try if the given URLs lead to none. */
  readonly lastMembers: readonly Named[];
}

export interface Asked {
  /** Those of the wanted cluster come first. */
  readonly views: readonly SyncView[];
  /** One line for each URL that has not answered. */
  readonly failures: readonly string[];
}

/** @throws RefusedError join_denied if nobody answers, and somebody has rejected the credentials or failed TLS. */
export async function askMembers(first: readonly string[], asking: Asking): Promise<Asked> {
  const isOwn = ({ cluster_id }: SyncView): boolean => cluster_id === (asking.clusterId ?? cluster_id);
  const views: SyncView[] = [];
  const errors = new Map<string, unknown>();
  const asked = new Set<string>();
  let next = first;
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const urls = [...new Set(next)].filter((url) => !asked.has(url));
    for (const url of urls) asked.add(url);
    for (const [at, result] of (await Promise.allSettled(urls.map((url) => ask(url, asking)))).entries())
      if (result.status === "fulfilled") views.push(result.value);
      else errors.set(urls[at] ?? "", result.reason);
    const own = views.filter(isOwn);
    const answered = new Set(own.flatMap(({ answers }) => answers.map(({ member_id }) => member_id)));
    const named =
      own.length > 0
        ? own.flatMap(({ members }) => members.filter((it) => !it.is_learner))
        : asking.lastMembers;
    next = named.filter(({ id = "" }) => !answered.has(id)).flatMap(listClientUrls);
  }
  const failures = [...errors].map(([url, error]) => `${url}: ${getErrorMessage(error)}`);
  if (
    views.length === 0 &&
    errors.values().some((it) => it instanceof EtcdError && it.outcome === "rejected")
  )
    throw new RefusedError("join_denied", `the members reject these credentials: ${failures.join("; ")}`, {
      advice: "set --user or --cert to any user of the cluster, who needs no role",
    });
  // A member that fails the handshake is running, so the service must not take that for a silence.
  if (views.length === 0 && errors.values().some((it) => TLS_FAILURE.test(getErrorMessage(it))))
    throw new RefusedError(
      "join_denied",
      `the TLS handshake with the members fails: ${failures.join("; ")}`,
      {
        advice:
          "check that --cert has not expired, and that --cacert and the members' certificates are right",
      },
    );
  return { views: merge([...views.filter(isOwn), ...views.filter((it) => !isOwn(it))]), failures };
}

/** A member that advertises localhost or 0.0.0.0 is asked at its peer host, where the records send clients too. */
function listClientUrls({ client_urls, peer_urls }: Named): string[] {
  return parseEndpoints(client_urls)
    .flatMap((it) =>
      isLocalHost(it.host) ? parseEndpoints(peer_urls).map(({ host }) => ({ ...it, host })) : it,
    )
    .map(formatEndpoint);
}

/** Returns a view with one answer. */
async function ask(url: string, { access, timeoutMs }: Asking): Promise<SyncView> {
  if (!access.allowsClient(url))
    throw new RefusedError(
      "join_denied",
      "the password is only sent over https, unless you add --insecure-transport",
    );
  // An HTTP proxy is meant for the discovery service.
  const member = new MemberConnection(url, {
    ...access,
    ignoresHttpProxy: true,
    responseBytesMax: ANSWER_BYTES_MAX,
  });
  const { header, members } = await fetchMemberList(member, performance.now() + timeoutMs).finally(() =>
    member.close(),
  );
  // Recent releases deny the status to a user without a role, but everybody may read /version.
  const version = await getVersion(url, { tls: access.tls.options, timeoutMs }).catch(() => undefined);
  const view: SyncView = {
    cluster_id: formatId(header.clusterId),
    members: members
      .map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
        id: formatId(ID),
        name,
        peer_urls: peerURLs,
        client_urls: clientURLs,
        is_learner: isLearner,
      }))
      .toSorted((a, b) => a.id.localeCompare(b.id)),
    answers: [{ url, member_id: formatId(header.memberId), version: version?.server }],
  };
  if (matchesSchema(SYNC_VIEW, view)) return view;
  throw new RefusedError("peer_answer", "its member list is too long, or its version is invalid");
}

/** Sends each list only once. */
function merge(views: readonly SyncView[]): SyncView[] {
  const groups = Map.groupBy(views, ({ cluster_id, members }) => JSON.stringify([cluster_id, members]));
  return [...groups.values()]
    .map((same) => same.reduce((all, view) => ({ ...all, answers: [...all.answers, ...view.answers] })))
    .slice(0, SYNC_VIEWS_MAX);
}
