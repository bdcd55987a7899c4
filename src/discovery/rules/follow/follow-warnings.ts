/** Warns where a token's client records may not lead to its cluster. It never says why an address has failed. Pure. */
import { plural } from "#lib/plural.ts";
import { truncate } from "#lib/truncate.ts";
import { listClientTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { formatEndpoint, parseEndpoints } from "../dns/endpoint.ts";
import type { Rules } from "../rule-inputs.ts";
import { listOwnClients } from "./client-entries.ts";
import { getObservedCondition } from "./condition.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";

export const SYNC_ADVICE =
  "run `quorate token sync URL` with the token's owner key, on a machine that reaches its client ports";
const SWITCH_ADVICE =
  "run `quorate token sync URL --switch-cluster --endpoints CLIENT_URL` with the token's owner key";
const SET_PORT = "`quorate token set URL --client-port PORT`";
/** The warnings also go into a header. */
const QUOTED_LENGTH_MAX = 300;

export function findFollowWarnings(rules: Rules, cluster: Followed): string[] {
  return [
    ...findGuessWarnings(rules, cluster),
    ...findStateWarnings(cluster),
    ...findMemberWarnings(cluster),
  ];
}

/** Turning `follow` off discards the observation. That is its purpose, but it can move clients to members that are long gone. */
export function findForgettingWarnings({ clientPort }: Rules, before: Followed, after: Followed): string[] {
  if (before.observation === undefined || after.observation !== undefined) return [];
  const describe = (cluster: Followed): string => {
    const endpoints = listClientTargets(toPublishedCluster(cluster), clientPort).flatMap(
      (it) => it.endpoints,
    );
    return truncate(endpoints.map(formatEndpoint).join(", "), QUOTED_LENGTH_MAX) || "no member";
  };
  if (describe(before) === describe(after)) return [];
  return [
    `the service has forgotten what it saw, so the client records now lead to ${describe(after)} instead of ${describe(before)}; to undo that, run \`quorate token set URL --follow\`, and if the token's own members are gone, also \`quorate token sync URL --endpoints CLIENT_URL\` with its owner key`,
  ];
}

function findGuessWarnings({ clientPort }: Rules, cluster: Followed): string[] {
  if (cluster.needsConvention !== true) return [];
  const targets = listClientTargets(toPublishedCluster(cluster), clientPort);
  const lacking = targets.filter(
    ({ endpoints, listed }) => endpoints.length === 0 && parseEndpoints(listed?.peerUrls ?? []).length > 0,
  );
  if (lacking.length === 0) return [];
  const names = quoteAll(lacking.map(({ listed, id }) => listed?.name ?? id));
  return [
    `there is no client record for ${names} yet, because the peer port suggests no client port and the service has not seen one; if that lasts, set it with ${SET_PORT}`,
  ];
}

function findStateWarnings({ observation }: Followed): string[] {
  if (observation === undefined) return [];
  const { state, seenAt, unlistedCount } = observation;
  const since = seenAt === undefined ? undefined : new Date(seenAt).toISOString();
  return [
    {
      seen: [],
      silent: since
        ? `no majority of the cluster has answered since ${since}, so the client records keep its last members; start them, or run \`quorate doctor URL\`; if it was restored elsewhere or under other names, ${SWITCH_ADVICE}`
        : [],
      locked: `the service cannot see this cluster, so the client records do not follow it; ${SYNC_ADVICE}`,
      superseded:
        "another token has founded a new cluster at these addresses, which this token does not follow; give clients the new token's domain, and delete this one",
    }[state],
    unlistedCount === undefined
      ? []
      : `the cluster has ${plural(unlistedCount, "member")} that this token does not list, so DNS does not publish them; add them with \`quorate token set-member URL NAME=PEER_URL\``,
  ].flat();
}

function findMemberWarnings(cluster: Followed): string[] {
  const { observation, settings } = cluster;
  if (observation === undefined) return [];
  const known = listKnownMembers(cluster);
  const strangers = known.filter((member) => getObservedCondition(observation, member) === "stranger");
  const started = known.filter(
    (member) => member.isVoter && member.observed?.clientUrls.length && !strangers.includes(member),
  );
  const elsewhere = started.filter((member) => listOwnClients(cluster, member).length === 0);
  const contradicting = started.filter((member) => {
    const own = listOwnClients(cluster, member).filter(({ port }) => port === (settings.clientPort ?? port));
    return (
      !elsewhere.includes(member) && !own.some(({ scheme }) => scheme === (settings.clientScheme ?? scheme))
    );
  });
  const quoteNames = (members: readonly KnownMember[]): string => quoteAll(members.map(({ name }) => name));
  const quoteUrls = (members: readonly KnownMember[]): string =>
    quoteAll(members.flatMap((it) => it.observed?.clientUrls ?? []));
  return [
    strangers.length === 0
      ? []
      : `another cluster answers at the address of ${quoteNames(strangers)}, so the client records leave it out; if that member is gone for good, replace it, and if it is this cluster after a restore, ${SWITCH_ADVICE}`,
    elsewhere.length === 0
      ? []
      : `the client URLs of ${quoteNames(elsewhere)} are not on their peer hosts (${quoteUrls(elsewhere)}), so the client records cannot follow their ports; check that the records work, or set the port with ${SET_PORT}`,
    contradicting.length === 0
      ? []
      : `the token's client-port or client-scheme decides the client records, but differs from the client URLs of ${quoteNames(contradicting)} (${quoteUrls(contradicting)}); unless that is intended, remove both with \`quorate token set URL --client-port=0 --client-scheme=\``,
  ].flat();
}

function quoteAll(texts: readonly string[]): string {
  return truncate(texts.map((text) => JSON.stringify(text)).join(", "), QUOTED_LENGTH_MAX);
}
