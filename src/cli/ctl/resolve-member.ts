/** Finds the member that an argument names, by its ID as in etcdctl, or by its name. */

import type { Member } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { goQuote } from "#lib/go/quote.ts";
import { rejectArguments } from "./exit.ts";
import { fetchMemberList } from "./fetch-member-list.ts";
import { parseMemberId } from "./hex-ids.ts";
import type { CtlSession } from "./session.ts";

/** Almost every ID has this form, and needs no lookup. Shorter text may be a name, such as `db1` or a container's. */
const LONG_ID = /^[0-9a-f]{13,16}$/i;

/**
 * Returns the member's ID. If the text is one member's ID and another member's name, the ID wins.
 * @param formatMessage Builds etcdctl's message for text that is neither a name nor an ID.
 * @throws CtlError, RpcError
 */
export async function resolveMemberId(
  session: CtlSession,
  text: string,
  formatMessage = (why: string) => `bad member ID arg (${why}), expecting ID in Hex`,
): Promise<bigint> {
  if (LONG_ID.test(text)) return BigInt(`0x${text}`);
  const { members } = await fetchMemberList(session);
  const isListedId = members.some(({ ID }) => formatId(ID) === text.toLowerCase());
  // A member that has not started has an empty name, which an unset shell variable must not select.
  const named = isListedId || text === "" ? [] : members.filter(({ name }) => name === text);
  if (named.length > 1)
    rejectArguments(
      `${named.length} members are named ${goQuote(text)}`,
      `use one of their IDs: ${named.map(describeMember).join(", ")}`,
    );
  if (named[0] !== undefined) return named[0].ID;
  const hint = `no member is named ${goQuote(text)}; use a name or an ID of these: ${members.map(describeMember).join(", ")}`;
  return parseMemberId(text, (why) => rejectArguments(formatMessage(why), hint));
}

function describeMember({ ID, name, peerURLs }: Member): string {
  return `${formatId(ID)} (${name || "not started"}, ${peerURLs.join(" ")})`;
}
