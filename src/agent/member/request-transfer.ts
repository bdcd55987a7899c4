/**
 * Asks this machine's member to transfer the leadership, with the Raft message that a follower would forward to it.
 * The API's `MoveLeader` ends in the same message, but if the cluster has users, it first needs a login, and that waits
 * for the member's database. Source: etcd-io/raft `node.go` (TransferLeadership).
 */

import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { MessageType, raftMessage } from "#raft/message.ts";
import type { MemberIds } from "../rules/machine-status.ts";
import { openPeerPort } from "./member-status.ts";
import { createPeerHeaders } from "./relay-messages.ts";
import type { MemberSettings } from "./settings/agent-settings.ts";

const TIMEOUT_MS = 3000;

/** Resolves once the member has accepted the message, which is before the election. @throws EnvironmentError or RefusedError */
export async function requestTransfer(
  member: MemberSettings,
  { clusterId, memberId }: MemberIds,
  targetId: string,
  signal: AbortSignal,
): Promise<void> {
  // The sender of this message is the member that is to lead.
  const message = raftMessage(MessageType.transferLeader, toNumericId(targetId), toNumericId(memberId), 0);
  const headers = createPeerHeaders(clusterId);
  const request = { method: "POST", path: "/raft", headers, body: encodeMessage(message) } as const;
  const send = async (url: string, options: MemberRequestOptions): Promise<void> => {
    const { status } = await requestMember(url, request, options);
    if (status !== 204)
      throw new EnvironmentError("peer_answer", `${url}/raft responds with status ${status}`);
  };
  const result = await openPeerPort(member).request(send, TIMEOUT_MS, signal);
  if (result.type === "failed") throw result.error;
  if (result.type !== "answer")
    throw new EnvironmentError("peer_unreachable", "the member does not answer at its peer port");
}
