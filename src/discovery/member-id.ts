import { formatId, memberId } from "../wire/proto/member-id.ts";
import type { Member, MemberId, Protocol, Token } from "./cluster.ts";
import { v3NameOf } from "./v3-name.ts";

/** The id an etcd member computes for itself when it is started with exactly this discovery URL. */
export function memberIdOf(peerUrls: readonly string[], discoveryUrl: string): MemberId {
  return formatId(memberId(peerUrls, discoveryUrl)) as MemberId;
}

/** Hashed once for a member: all of a token are looked at for each registration and each watch. */
const v3Ids = new WeakMap<object, MemberId>();

/** The id by which a member is known in a protocol: its own, or the one that it would have, had it come that way. */
export function idIn(
  protocol: Protocol,
  token: Token,
  member: Pick<Member, "id" | "protocol" | "peerUrls">,
): MemberId {
  if (protocol === "v2" || member.protocol === "v3") return member.id;
  let id = v3Ids.get(member);
  if (id === undefined) {
    id = memberIdOf(member.peerUrls, v3NameOf(token) ?? token);
    v3Ids.set(member, id);
  }
  return id;
}
