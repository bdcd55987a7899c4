/**
 * What one member asks of others besides Raft, over their peer URLs (etcd `server/etcdserver/cluster_util.go`): who is
 * in the cluster, which versions run, whether a downgrade is under way, and to promote a learner.
 */
import { EnvironmentError } from "../../lib/errors.ts";
import { reasonOf } from "../../wire/net/failure-text.ts";
import { type HttpResponse, type MemberRequestOptions, requestMember } from "../../wire/net/http-client.ts";
import type { Member } from "../membership/member.ts";
import { parseMembers } from "../membership/member-json.ts";
import type { PromoteResult } from "./ports.ts";

/** How long a question may take in all: while waiting for others at the start, and when joining an existing cluster. */
export const ASK_TIMEOUT_MS = 1_000;
export const JOIN_TIMEOUT_MS = 10_000;

export type ClusterHttpOptions = MemberRequestOptions;

export interface RemoteCluster {
  readonly clusterId: bigint;
  /** At least one. */
  readonly members: readonly Member[];
}

export interface RemoteVersion {
  /** `3.5.16`, as it was sent. */
  readonly server: string;
  /** `3.5.0`, or `not_decided`. */
  readonly cluster: string;
}

/** `GET /members`. @throws EnvironmentError peer_unreachable, peer_answer. */
export async function getMembers(peerUrl: string, options: ClusterHttpOptions): Promise<RemoteCluster> {
  const answer = await requestMember(peerUrl, { method: "GET", path: "/members" }, options);
  const members = parseMembers(answer.body);
  if (members === undefined) throw badAnswer(peerUrl, "/members", answer, "is no list of members");
  if (members.length === 0 || members.some(({ id }) => id === 0n))
    throw badAnswer(peerUrl, "/members", answer, "names no member");
  const clusterId = answer.headers["x-etcd-cluster-id"] ?? "";
  if (!/^[\da-f]{1,16}$/i.test(clusterId)) {
    throw badAnswer(peerUrl, "/members", answer, "has no X-Etcd-Cluster-Id");
  }
  return { clusterId: BigInt(`0x${clusterId}`), members };
}

/** `GET /version`. @throws EnvironmentError peer_unreachable, peer_answer. */
export async function getVersion(peerUrl: string, options: ClusterHttpOptions): Promise<RemoteVersion> {
  const answer = await requestMember(peerUrl, { method: "GET", path: "/version" }, options);
  const value = parseJson(answer.body);
  if (typeof value !== "object" || value === null) {
    throw badAnswer(peerUrl, "/version", answer, "is no version");
  }
  const { etcdserver, etcdcluster } = value as Readonly<Record<string, unknown>>;
  if (typeof etcdserver !== "string" || typeof etcdcluster !== "string") {
    throw badAnswer(peerUrl, "/version", answer, "is no version");
  }
  return { server: etcdserver, cluster: etcdcluster };
}

/**
 * `GET /downgrade/enabled`; false where a member is too old to know the question.
 * @throws EnvironmentError peer_unreachable, peer_answer.
 */
export async function getDowngradeEnabled(peerUrl: string, options: ClusterHttpOptions): Promise<boolean> {
  const answer = await requestMember(peerUrl, { method: "GET", path: "/downgrade/enabled" }, options);
  if (answer.status === 404) return false;
  if (answer.status === 200 && (answer.body === "true" || answer.body === "false"))
    return answer.body === "true";
  throw badAnswer(peerUrl, "/downgrade/enabled", answer, "is neither true nor false");
}

/**
 * `POST /members/promote/ID`, to the leader. `failed`: another answer, or none; it may be asked again.
 * etcd tells refusals apart by the texts that are in them.
 * @param token Of the user who asks. With auth on, an etcd that leads promotes for nobody else. Up to 3.5.16 it does not
 * even look for one, and refuses whatever does not come from a client of its own.
 */
export async function promoteMember(
  peerUrl: string,
  id: bigint,
  token: string | undefined,
  options: ClusterHttpOptions,
): Promise<PromoteResult> {
  const path = `/members/promote/${id}`;
  const headers = token === undefined ? {} : { Authorization: token };
  let answer: HttpResponse;
  try {
    answer = await requestMember(peerUrl, { method: "POST", path, headers }, options);
  } catch (error) {
    return { type: "failed", message: reasonOf(error) };
  }
  const { status, body } = answer;
  if (status === 404) return { type: "idNotFound" };
  if (status === 412 && body.includes(LEARNER_NOT_READY)) return { type: "learnerNotReady" };
  if (status === 412 && body.includes(NOT_LEARNER)) return { type: "notLearner" };
  const members = status === 200 ? parseMembers(body) : undefined;
  if (members !== undefined) return { type: "promoted", members };
  return { type: "failed", message: `member promote: unknown error(${body.trimEnd()})` };
}

export const ID_NOT_FOUND = "membership: ID not found";
export const NOT_LEARNER = "membership: can only promote a learner member";
export const LEARNER_NOT_READY = "etcdserver: can only promote a learner member which is in sync with leader";

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function badAnswer(peerUrl: string, path: string, answer: HttpResponse, why: string): EnvironmentError {
  const shown = JSON.stringify(answer.body.slice(0, 200));
  return new EnvironmentError(
    "peer_answer",
    `what ${peerUrl}${path} answers ${why}: status ${answer.status}, ${shown}; is it the peer URL of an etcd member?`,
  );
}
