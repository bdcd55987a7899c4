/**
 * The requests that only members send to peer URLs outside Raft: downgrade status and learner promotion. Source: etcd
 * `server/etcdserver/cluster_util.go`.
 */

import { parseMembers } from "#etcd-api/peers/member-json.ts";
import { badResponseError, MEMBERS_BYTES_MAX } from "#etcd-api/peers/peer-requests.ts";
import { CHANGE_REJECTIONS, CHECK_REJECTIONS } from "#etcd-core/cluster/rejection.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { type HttpResponse, type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { PromoteResult } from "./interfaces.ts";

/** The time limit for fetching a member's version. */
export const VERSION_TIMEOUT_MS = 1_000;

/**
 * `GET /downgrade/enabled`; false if the member is too old to serve this path.
 * @throws EnvironmentError peer_unreachable, peer_answer.
 */
export async function getDowngradeEnabled(peerUrl: string, options: MemberRequestOptions): Promise<boolean> {
  const response = await requestMember(peerUrl, { method: "GET", path: "/downgrade/enabled" }, options);
  if (response.status === 404) return false;
  if (response.status === 200 && (response.body === "true" || response.body === "false"))
    return response.body === "true";
  throw badResponseError(peerUrl, "/downgrade/enabled", response, "is neither true nor false");
}

/**
 * Sends `POST /members/promote/ID` to the leader. A `failed` result may be retried. etcd identifies rejections by their
 * text.
 * @param token The caller's auth token, which an etcd leader requires if auth is enabled. Up to 3.5.16, etcd ignores
 *   the token and then rejects every forwarded promotion.
 */
export async function promoteMember(
  peerUrl: string,
  id: bigint,
  token: string | undefined,
  options: MemberRequestOptions,
): Promise<PromoteResult> {
  const path = `/members/promote/${id}`;
  const headers = token === undefined ? {} : { Authorization: token };
  const request = { method: "POST", path, headers, responseBytesMax: MEMBERS_BYTES_MAX } as const;
  let response: HttpResponse;
  try {
    response = await requestMember(peerUrl, request, options);
  } catch (error) {
    return { type: "failed", message: describeNetworkFailure(error) };
  }
  const { status, body } = response;
  if (status === 404) return { type: "idNotFound" };
  for (const type of ["learnerNotReady", "notLearner"] as const)
    if (status === 412 && body.includes(PROMOTE_REJECTIONS[type][1])) return { type };
  const members = status === 200 ? parseMembers(body) : undefined;
  if (members !== undefined) return { type: "promoted", members };
  return { type: "failed", message: `member promote: unknown error(${body.trimEnd()})` };
}

/** The status and the text of each rejected promotion. etcd members match these texts. */
export const PROMOTE_REJECTIONS = {
  idNotFound: [404, CHANGE_REJECTIONS.idNotFound],
  notLearner: [412, CHANGE_REJECTIONS.notLearner],
  learnerNotReady: [412, CHECK_REJECTIONS.learnerNotReady],
} as const;
