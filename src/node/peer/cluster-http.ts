/**
 * Requests to peer URLs outside Raft: the member list, versions, downgrade status and learner promotion. Source: etcd
 * `server/etcdserver/cluster_util.go`.
 */

import { CHANGE_REJECTIONS, CHECK_REJECTIONS } from "#etcd-core/cluster/rejection.ts";
import type { Member } from "#etcd-core/members/member.ts";
import { parseMembers } from "#etcd-core/members/member-json.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { type HttpResponse, type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { PromoteResult } from "./interfaces.ts";

/** The time limit for fetching a member's version. */
export const VERSION_TIMEOUT_MS = 1_000;

export interface RemoteCluster {
  readonly clusterId: bigint;
  /** At least one. */
  readonly members: readonly Member[];
}

/** Marks a quorate node's response to `/version`, because the body is the same as etcd's. */
export const NODE_HEADER = "x-quorate-node";

export interface RemoteVersion {
  readonly isNode: boolean;
  /** For example `3.5.16`. */
  readonly server: string;
  /** `3.5.0`, or `not_decided`. */
  readonly cluster: string;
}

/** Enough for a thousand members. Parsing megabytes of tiny values would hold up the process for seconds. */
const MEMBERS_BYTES_MAX = 256 * 1024;

/** `GET /members`. @throws EnvironmentError peer_unreachable, peer_answer. */
export async function getMembers(peerUrl: string, options: MemberRequestOptions): Promise<RemoteCluster> {
  const request = { method: "GET", path: "/members", responseBytesMax: MEMBERS_BYTES_MAX } as const;
  const response = await requestMember(peerUrl, request, options);
  const members = parseMembers(response.body);
  if (members === undefined)
    throw badResponseError(peerUrl, "/members", response, "is not a list of members");
  if (members.length === 0 || members.some(({ id }) => id === 0n))
    throw badResponseError(peerUrl, "/members", response, "lists no members");
  const clusterId = response.headers["x-etcd-cluster-id"] ?? "";
  if (!/^[\da-f]{1,16}$/i.test(clusterId)) {
    throw badResponseError(peerUrl, "/members", response, "has no X-Etcd-Cluster-Id");
  }
  return { clusterId: BigInt(`0x${clusterId}`), members };
}

/** `GET /version`. @throws EnvironmentError peer_unreachable, peer_answer. */
export async function getVersion(peerUrl: string, options: MemberRequestOptions): Promise<RemoteVersion> {
  const response = await requestMember(peerUrl, { method: "GET", path: "/version" }, options);
  const { etcdserver, etcdcluster } = parseJsonObject(response.body) ?? {};
  if (typeof etcdserver !== "string" || typeof etcdcluster !== "string") {
    throw badResponseError(peerUrl, "/version", response, "is not a valid version");
  }
  return { server: etcdserver, cluster: etcdcluster, isNode: NODE_HEADER in response.headers };
}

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

function badResponseError(
  peerUrl: string,
  path: string,
  response: HttpResponse,
  why: string,
): EnvironmentError {
  const shown = JSON.stringify(response.body.slice(0, 200));
  return new EnvironmentError(
    "peer_answer",
    `the response from ${peerUrl}${path} ${why}: status ${response.status}, ${shown}`,
    { advice: "check that this is the peer URL of an etcd member" },
  );
}
