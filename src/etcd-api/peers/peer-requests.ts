/** Asks a peer URL for its cluster and its version. Source: etcd `server/etcdserver/cluster_util.go`. */

import { EnvironmentError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { type HttpResponse, type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { Cluster } from "./choose-cluster.ts";
import { parseMembers } from "./member-json.ts";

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
export const MEMBERS_BYTES_MAX = 256 * 1024;
const VERSION_BYTES_MAX = 16 * 1024;

/** `GET /members`. @throws EnvironmentError peer_unreachable, peer_answer. */
export async function getMembers(
  peerUrl: string,
  options: MemberRequestOptions,
  responseBytesMax = MEMBERS_BYTES_MAX,
): Promise<Cluster> {
  const request = { method: "GET", path: "/members", responseBytesMax } as const;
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
  const response = await requestMember(
    peerUrl,
    { method: "GET", path: "/version", responseBytesMax: VERSION_BYTES_MAX },
    options,
  );
  const { etcdserver, etcdcluster } = parseJsonObject(response.body) ?? {};
  if (typeof etcdserver !== "string" || typeof etcdcluster !== "string") {
    throw badResponseError(peerUrl, "/version", response, "is not a valid version");
  }
  return { server: etcdserver, cluster: etcdcluster, isNode: NODE_HEADER in response.headers };
}

export function badResponseError(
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
