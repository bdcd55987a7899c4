/**
 * Carries Raft messages from this machine's member to a peer that is not where the member's own list has it
 * (docs/internals/replacement.md, "Swapped addresses"). It reads them from the stream that the peer would open, and posts
 * them unchanged. Raft tolerates messages that are late, lost or out of order, so a relay can end at any moment.
 */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { ETCD_VERSION, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { must } from "#lib/assert.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { requestMember } from "#net/client/http-client.ts";
import { ConnectionPool, finishRequest, limitSilence, startRequest } from "#net/client/http-request.ts";
import { MessageFrameReader } from "#node/peer/streams/message-stream.ts";
import { decodeBounded, isLinkHeartbeat } from "#node/peer/streams/stream-codec.ts";
import { MessageType } from "#raft/message.ts";
import type { ClusterAccess } from "./cluster-access.ts";

/** etcd's `rafthttp.ConnReadTimeout`. An idle stream carries three heartbeats in this time. */
const TIMEOUT_MS = 5000;
/** A larger message ends the relay. Snapshots do not travel on a stream. */
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

/** Both members have the peer URLs at which they really are. */
export interface RelayRoute {
  readonly clusterId: string;
  readonly from: Pick<ReportedMember, "id" | "peerUrls">;
  readonly to: Pick<ReportedMember, "id" | "peerUrls">;
}

/**
 * Relays until the member closes the stream, which it does as soon as the peer opens its own.
 * @throws any network error, which is also how a stream may end.
 */
export async function relayMessages(
  { clusterId, from, to }: RelayRoute,
  access: ClusterAccess,
  signal: AbortSignal,
): Promise<void> {
  const source = from.peerUrls.find(access.allowsPeer);
  const destination = to.peerUrls.find(access.allowsPeer);
  if (source === undefined || destination === undefined) return;
  const tls = access.peerTls.options;
  const headers = createPeerHeaders(clusterId);
  const request = startRequest({
    target: must(parseDialTarget(source), () => `the member's own peer URL ${source} is invalid`),
    method: "GET",
    path: `/raft/stream/message/${to.id}`,
    headers: { ...headers, "X-Raft-To": from.id },
    tls,
    signal,
  });
  limitSilence(request, TIMEOUT_MS, TIMEOUT_MS);
  const pool = new ConnectionPool();
  const options = { tls, pool, timeoutMs: TIMEOUT_MS, signal };
  const frames = new MessageFrameReader(MESSAGE_BYTES_MAX);
  try {
    const stream = await finishRequest(request);
    if (stream.statusCode !== 200) return;
    for await (const chunk of stream as AsyncIterable<Uint8Array>) {
      frames.queue.push(chunk);
      if (stream.readableLength > 0) continue;
      const bodies: Uint8Array[] = [];
      for (let body = frames.next(); body !== undefined; body = frames.next()) bodies.push(body);
      for (const body of selectMessages(bodies)) {
        const post = { method: "POST", path: "/raft", headers, body } as const;
        const { status } = await requestMember(destination, post, options);
        if (status !== 204) return;
      }
    }
  } finally {
    request.destroy();
    pool.close();
  }
}

/** Returns the headers without which a member rejects a Raft request. */
export function createPeerHeaders(clusterId: string): Record<string, string> {
  return {
    "X-Server-Version": ETCD_VERSION,
    "X-Min-Cluster-Version": MIN_CLUSTER_VERSION,
    "X-Etcd-Cluster-Id": clusterId,
  };
}

/**
 * Returns the messages that are worth a request. Of the heartbeats that have piled up, and of the responses to them, the
 * last one says everything. If we posted them all, a busy machine would fall further and further behind.
 */
export function selectMessages(bodies: readonly Uint8Array[]): readonly Uint8Array[] {
  const messages = bodies
    .map((body) => ({ body, message: decodeBounded(body) }))
    .filter(({ message }) => !isLinkHeartbeat(message));
  const outdated = [MessageType.heartbeat, MessageType.heartbeatResp].flatMap((type) =>
    messages.filter(({ message }) => message.type === type).slice(0, -1),
  );
  return messages.filter((each) => !outdated.includes(each)).map(({ body }) => body);
}
