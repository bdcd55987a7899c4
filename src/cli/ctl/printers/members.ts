/** The formats of the responses of the member API. */

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import {
  Cluster,
  type Member,
  type MemberAddResponse,
  type MemberListResponse,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { goQuote } from "#lib/go/quote.ts";
import { END_OF_ITEM, field, type HeaderResponse, headerFields, idField } from "./fields.ts";
import { type Formats, responseFormats } from "./formats.ts";
import { jsonList, jsonMessage, jsonObject } from "./json.ts";
import { type OutputStyle, printsAs36 } from "./output-style.ts";
import { rowFormats } from "./table.ts";

export const MEMBERS = responseFormats(Cluster.method.memberList, {
  ...rowFormats<MemberListResponse, Member>(
    ({ members }) => members,
    [
      ["ID", ({ ID }) => formatId(ID)],
      ["STATUS", ({ name }) => (name === "" ? "unstarted" : "started")],
      ["NAME", ({ name }) => name],
      ["PEER ADDRS", ({ peerURLs }) => peerURLs.join(",")],
      ["CLIENT ADDRS", ({ clientURLs }) => clientURLs.join(",")],
      ["IS LEARNER", ({ isLearner }) => isLearner],
    ],
  ),
  json: (response, style) =>
    style.hex && style.outputVersion !== "3.7"
      ? formatHexMembers(response, style)
      : formatJson(Cluster.method.memberList, response, style),
  fields: (response) => [
    ...headerFields(response),
    ...response.members.flatMap((member) => [
      idField("ID", member.ID),
      field("Name", goQuote(member.name)),
      ...member.peerURLs.map((url) => field("PeerURL", goQuote(url))),
      ...member.clientURLs.map((url) => field("ClientURL", goQuote(url))),
      field("IsLearner", member.isLearner),
      END_OF_ITEM,
    ]),
  ],
});

/**
 * The formats of a response to a membership change.
 * @param change The words between the member and the cluster, such as `removed from`.
 */
export function changedFormats<O extends DescMessage>(
  method: { readonly output: O },
  id: bigint,
  change: string,
): Formats<MessageShape<O> & HeaderResponse> {
  return {
    simple: (response) => formatChange(response, id, change),
    json: (response, style) => formatJson(method, response, style),
  };
}

/** The formats of `member add`. The simple format includes the variables to start the new member with. */
export function addedFormats(name: string, peerUrls: string): Formats<MemberAddResponse> {
  return {
    simple(response, style) {
      const { ID: id = 0n, isLearner = false } = response.member ?? {};
      const members = response.members.flatMap((each) =>
        each.peerURLs.map((url) => `${each.ID === id ? name : each.name}=${url}`),
      );
      return `${formatChange(response, id, isLearner && printsAs36(style) ? "added as learner to" : "added to")}
ETCD_NAME=${goQuote(name)}
ETCD_INITIAL_CLUSTER=${goQuote(members.join(","))}
ETCD_INITIAL_ADVERTISE_PEER_URLS=${goQuote(peerUrls)}
ETCD_INITIAL_CLUSTER_STATE="existing"
`;
    },
    json: (response, style) => formatJson(Cluster.method.memberAdd, response, style),
  };
}

function formatChange(response: HeaderResponse, id: bigint, change: string): string {
  const member = formatId(id).padStart(16);
  const cluster = formatId(response.header?.clusterId ?? 0n).padStart(16);
  return `Member ${member} ${change} cluster ${cluster}\n`;
}

function formatJson<O extends DescMessage>(
  { output }: { readonly output: O },
  response: MessageShape<O>,
  style: OutputStyle,
): string {
  const text = jsonMessage(output, response);
  if (!style.hex || style.outputVersion !== "3.7") return text;
  // The pattern cannot match inside a string value, because quotes are escaped there.
  return text.replaceAll(/(?<="(?:cluster_id|member_id|ID)":)\d+/g, (id) => formatHexId(BigInt(id)));
}

const formatHexId = (id = 0n): string => `"${formatId(id)}"`;

/** Before 3.7, etcdctl prints only the member list with hexadecimal IDs, and only with these fields. */
function formatHexMembers({ header: given, members }: MemberListResponse, style: OutputStyle): string {
  const head = {
    cluster_id: formatHexId(given?.clusterId),
    member_id: formatHexId(given?.memberId),
    raft_term: given?.raftTerm ?? 0,
  };
  const all = members.map(({ ID, name, peerURLs, clientURLs }) =>
    jsonObject({
      ID: formatHexId(ID),
      name: toGoJsonString(name),
      peerURLs: jsonList(peerURLs.map(toGoJsonString)),
      [printsAs36(style) ? "clientURLs" : "clientURLS"]:
        clientURLs.length === 0 ? "null" : jsonList(clientURLs.map(toGoJsonString)),
    }),
  );
  return jsonObject({ header: jsonObject(head), ...(all.length > 0 && { members: jsonList(all) }) });
}
