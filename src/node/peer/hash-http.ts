/**
 * The client and handler of `GET /members/hashkv`, with which members compare their keyspaces. Source: etcd
 * `server/etcdserver/corrupt.go` (hashKVHandler, HashByRev).
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import { allowMethod, getRequestHeader, JSON_TYPE, sendBody, sendError } from "./http-responses.ts";
import type { KeyspaceHash } from "./interfaces.ts";
import { BodyError, type BodyLimits, readRequest } from "./request-body.ts";

export const HASH_KV_PATH = "/members/hashkv";

/** A request contains only a revision. */
const REQUEST_BYTES_MAX = 4_096;

const REJECTIONS = {
  compacted: "mvcc: required revision has been compacted",
  futureRevision: "mvcc: required revision is a future revision",
} as const;

/** Fetches a member's hash at a revision. @throws EnvironmentError peer_unreachable, peer_answer */
export async function getHashKv(
  peerUrl: string,
  revision: number,
  clusterId: bigint,
  options: MemberRequestOptions,
): Promise<KeyspaceHash> {
  const headers = { "Content-Type": "application/json", "X-Etcd-Cluster-ID": formatId(clusterId) };
  const body = utf8Encode(JSON.stringify({ revision }));
  const result = await requestMember(peerUrl, { method: "GET", path: HASH_KV_PATH, headers, body }, options);
  if (result.status === 400) {
    for (const type of ["compacted", "futureRevision"] as const)
      if (result.body.includes(REJECTIONS[type])) return { type };
  }
  const hash = result.status === 200 ? parseHash(result.body) : undefined;
  if (hash !== undefined) return hash;
  const excerpt = JSON.stringify(result.body.slice(0, 200));
  throw new EnvironmentError(
    "peer_answer",
    `${peerUrl}${HASH_KV_PATH} returned no hash: status ${result.status}, ${excerpt}`,
  );
}

function parseHash(text: string): KeyspaceHash | undefined {
  const value = parseJsonObject(text);
  if (value === undefined) return undefined;
  // Go omits zero values.
  const { header, hash = 0, compact_revision: compactRevision = 0 } = value;
  const { revision = 0 } = isJsonObject(header) ? header : {};
  if (typeof hash !== "number" || typeof compactRevision !== "number" || typeof revision !== "number")
    return undefined;
  return { type: "hash", revision, hash, compactRevision };
}

/**
 * Serves a hash request. Responds with 400 for a compacted or future revision, and with 412 if the request comes from
 * another cluster. The promise never rejects.
 */
export async function handleHashKv(
  hashKv: (revision: number) => Promise<KeyspaceHash>,
  clusterId: bigint,
  request: IncomingMessage,
  response: ServerResponse,
  limits: BodyLimits,
): Promise<void> {
  const headers = { "X-Etcd-Cluster-Id": formatId(clusterId) };
  if (!allowMethod(request, response, "GET")) return;
  const requestedId = getRequestHeader(request, "x-etcd-cluster-id");
  if (requestedId !== undefined && requestedId !== formatId(clusterId)) {
    sendError(response, 412, "cluster ID mismatch", { headers });
    return;
  }
  try {
    const body = await readRequest(request, { bytesMax: REQUEST_BYTES_MAX, ...limits });
    const revision = parseRevision(utf8Decode(body));
    if (revision === undefined) {
      sendError(response, 400, "error unmarshalling request", { headers });
      return;
    }
    const result = await hashKv(revision);
    if (result.type === "hash") sendBody(response, JSON_TYPE, render(result), headers);
    else sendError(response, 400, REJECTIONS[result.type], { headers });
  } catch (error) {
    const text = error instanceof BodyError ? "error reading body" : describeNetworkFailure(error);
    sendError(response, error instanceof BodyError ? 400 : 500, text, { headers, close: true });
  }
}

function parseRevision(text: string): number | undefined {
  const value = parseJsonObject(text);
  if (value === undefined) return undefined;
  const { revision = 0 } = value;
  return typeof revision === "number" && Number.isSafeInteger(revision) ? revision : undefined;
}

function render({ revision, hash, compactRevision }: Extract<KeyspaceHash, { type: "hash" }>): string {
  const known = { header: { revision }, ...(hash === 0 ? {} : { hash }) };
  return JSON.stringify(compactRevision === 0 ? known : { ...known, compact_revision: compactRevision });
}
