/**
 * Compares the members in DNS with the running cluster. etcd only reads the SRV records at its first start, so nothing
 * notices a difference until a new member exits with "member count is unequal".
 */
import { formatMemberLabel } from "#discovery-api/signed/members.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { withHexId } from "#etcd-api/proto/member-id.ts";
import type { AddressResolver } from "#lib/resolver.ts";
import { findUrlDifference } from "#node/bootstrap/same-urls.ts";
import { type Finding, warning } from "../finding.ts";

export interface SrvMember {
  /** The peer URL that the SRV record stands for. */
  readonly url: string;
  /** The URL in the DNS token, if doctor has read the token. It helps on a machine that cannot resolve the names. */
  readonly listedUrl?: string | undefined;
}

const ADVICE = {
  staleRecord:
    "if that member was removed, delete its record, for a DNS token with `quorate token remove-member URL NAME`; if it is new, run `etcdctl member add`",
  missingRecord:
    "add that member's record, for a DNS token with `quorate token set-member URL NAME=PEER_URL`; if it is gone for good, run `etcdctl member remove ID`",
  both: "if a member has moved, run `etcdctl member update ID --peer-urls NEW_URL`; otherwise correct the records, for a DNS token with `quorate token set-member` and `quorate token remove-member`",
};

/** Like etcd, this treats two URLs as equal if they resolve to the same address. */
export async function assessSrvMembers(
  records: readonly SrvMember[],
  members: readonly Member[],
  resolver: AddressResolver,
): Promise<readonly Finding[]> {
  const findMember = async ({ url, listedUrl = url }: SrvMember): Promise<Member | undefined> => {
    const same = members.find(({ peerUrls }) => peerUrls.includes(url) || peerUrls.includes(listedUrl));
    if (same !== undefined) return same;
    const candidates = members.flatMap((member) => member.peerUrls.map((peerUrl) => ({ member, peerUrl })));
    const differences = await Promise.all(
      candidates.map(({ peerUrl }) => findUrlDifference([listedUrl], [peerUrl], resolver)),
    );
    return candidates[differences.indexOf(undefined)]?.member;
  };
  const matched = await Promise.all(records.map(findMember));
  const stale = records.filter((_, at) => matched[at] === undefined);
  const missing = members.filter((member) => !matched.includes(member));
  const differences = [
    ...stale.map(({ url }) => `${url} is not a member`),
    ...missing.map(
      (member) => `${formatMemberLabel(withHexId(member))} has no record for ${member.peerUrls.join(",")}`,
    ),
  ];
  if (differences.length === 0) return [];
  let advice = ADVICE.both;
  if (missing.length === 0) advice = ADVICE.staleRecord;
  if (stale.length === 0) advice = ADVICE.missingRecord;
  return [
    warning(
      "srv_outdated",
      `the SRV records differ from the cluster, so no member can join with --discovery-srv: ${differences.join("; ")}`,
      `${advice} (see \`quorate docs bootstrap/dns-members\`); an open token's server records always list its founders, so add members with --initial-cluster; a restore of the service undoes the edits since its backup, so repeat those; after an edit, resolvers keep the old records until their TTL has passed`,
    ),
  ];
}
