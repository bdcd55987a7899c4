/** Compares the members that a token lists with its running cluster. Pure. */

import { formatMemberLabel, listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import { REPORTED_URLS_MAX } from "#discovery-api/signed/messages.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, warning } from "../finding.ts";
import { SYNC_TOKEN } from "./client-records.ts";

export interface TokenListing {
  /**
   * In lower-case hex, like the members' IDs. The IDs are unknown if the service is not quorate's.
   */
  readonly clusterId: string | undefined;
  readonly members: readonly ListedMember[];
  /** The wanted number of voting members. Only a signed report has one. */
  readonly size?: number;
}

export interface ListedMember extends Pick<Member, "name" | "peerUrls"> {
  readonly id?: string | undefined;
  readonly clientUrls?: readonly string[];
  readonly isLearner?: boolean;
}

export const ADOPT_AGAIN = 'run `quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints CLIENT_URL`';
const FOLLOW = `a service that sees the cluster corrects the token within a minute; otherwise ${SYNC_TOKEN}`;
const ADOPT =
  "this token always lists the founding members; to get a token that tracks membership changes, run `quorate adopt --endpoints CLIENT_URL`";

/** Reports how the token differs from the running cluster. @param answering The peer URLs that respond. */
export function* assessListing(
  listing: TokenListing,
  cluster: { readonly clusterId: bigint; readonly members: readonly Member[] },
  answering: ReadonlySet<string>,
): Generator<Finding> {
  const { clusterId, size } = listing;
  const isSigned = size !== undefined;
  const running = formatId(cluster.clusterId);
  if (clusterId !== undefined && clusterId !== running) {
    const what = `the token names cluster ${clusterId}, but its addresses answer as cluster ${running}`;
    const move = `if that cluster has replaced the token's, as after a restore, ${ADOPT_AGAIN} with --yes; otherwise start the token's own members`;
    yield isSigned
      ? error("token_other_cluster", what, move)
      : warning(
          "token_other_cluster",
          what,
          `if that is the token's cluster after a restore, ${SYNC_TOKEN} with --switch-cluster; otherwise stop using this token`,
        );
    return;
  }
  const changes = [...listDifferences(listing, cluster.members, answering)];
  if (changes.length > 0) {
    const what = `the token differs from its cluster: ${changes.join("; ")}`;
    const report = `members that run with the join URL report a change within seconds, or log "cannot report"; to report now, ${ADOPT_AGAIN}`;
    yield isSigned
      ? error("token_outdated", what, report)
      : warning("token_outdated", what, clusterId === undefined ? ADOPT : FOLLOW);
  }
  if (isSigned) yield* assessVoters(cluster.members, size);
}

function* listDifferences(
  { members: listed }: TokenListing,
  members: readonly Member[],
  answering: ReadonlySet<string>,
): Generator<string> {
  const added = new Set(members);
  for (const old of listed) {
    const member =
      old.id === undefined
        ? ([...added].find((each) => sharesUrl(each, old)) ??
          [...added].find(({ name }) => name === old.name))
        : members.find(({ id }) => formatId(id) === old.id);
    const label = old.name || old.peerUrls.join(",");
    if (member === undefined) {
      yield `${label} (${old.id ?? old.peerUrls.join(",")}) is no longer a member`;
      continue;
    }
    added.delete(member);
    // etcd numbers the members that it finds in DNS until they have published their names.
    if (member.name !== old.name && !/^\d*$/.test(member.name)) yield `${label} is now named ${member.name}`;
    // A member that booted from DNS has another name for the same address.
    const isAlias = old.id === undefined && old.peerUrls.some((url) => answering.has(url));
    if (!isAlias && formatTcpUrls(member.peerUrls) !== formatTcpUrls(old.peerUrls))
      yield `${label} has moved from ${formatTcpUrls(old.peerUrls)} to ${formatTcpUrls(member.peerUrls)}`;
    if (
      old.clientUrls !== undefined &&
      formatReportedUrls(member.clientUrls) !== formatReportedUrls(old.clientUrls)
    )
      yield `${label} now serves clients at ${formatTcpUrls(member.clientUrls)}`;
    if (member.isLearner !== (old.isLearner ?? false))
      yield `${label} is now a ${member.isLearner ? "learner" : "voting member"}`;
  }
  for (const member of added)
    yield `${member.isLearner ? "learner " : ""}${formatMemberLabel(withHexId(member))} was added`;
}

const formatReportedUrls = (clientUrls: readonly string[]): string =>
  formatTcpUrls(clientUrls.filter((url) => url.startsWith("http")).slice(0, REPORTED_URLS_MAX));

/** Formats URLs for comparison. Unix sockets are left out, because reports do not list them. */
const formatTcpUrls = (urls: readonly string[]): string =>
  urls
    .filter((url) => url.startsWith("http"))
    .toSorted()
    .join(",");

function* assessVoters(members: readonly Member[], size: number): Generator<Finding> {
  const voters = listVoters(members).length;
  const what = `the cluster has ${plural(voters, "voting member")}, but the token's size is ${size}`;
  const resize = `run \`quorate resize ${quoteForShell(voters)}\``;
  const learners = members.filter(({ isLearner }) => isLearner);
  if (voters > size)
    yield warning("token_surplus", what, `${resize}, or remove a member with \`quorate leave\``);
  for (const learner of learners)
    yield warning(
      "token_learner",
      `${formatMemberLabel(withHexId(learner))} is a learner, and no other machine joins while it runs`,
      `if \`quorate join\` added it, wait for its promotion; if you added it, run \`etcdctl member promote ${quoteForShell(formatId(learner.id))}\` or remove it`,
    );
}
