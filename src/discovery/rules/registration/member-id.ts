import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import type { MemberId, Protocol, Token, TokenMember } from "../cluster.ts";
import { tokenToV3Name } from "../v3-name.ts";

/** Computes the ID that an etcd member gives itself when it starts with this exact discovery URL. */
export function computeDiscoveryMemberId(peerUrls: readonly string[], discoveryUrl: string): MemberId {
  return formatId(computeMemberId(peerUrls, discoveryUrl)) as MemberId;
}

/** Cached, because every registration and every watch needs the IDs of all members. */
const v3Ids = new WeakMap<object, MemberId>();

/** Returns a member's ID as clients of a protocol see it. A v2 member has a different ID in v3. */
export function getIdForProtocol(
  protocol: Protocol,
  token: Token,
  member: Pick<TokenMember, "id" | "protocol" | "peerUrls">,
): MemberId {
  if (protocol === "v2" || member.protocol === "v3") return member.id;
  let id = v3Ids.get(member);
  if (id === undefined) {
    id = computeDiscoveryMemberId(member.peerUrls, tokenToV3Name(token) ?? token);
    v3Ids.set(member, id);
  }
  return id;
}
