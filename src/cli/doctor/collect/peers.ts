/** Queries members at their peer URLs for their cluster, version and clock. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import { excerpt } from "#discovery-api/client/http/excerpt.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import { ConnectionPool } from "#net/client/http-request.ts";
import type { ProbeResult } from "#net/client/probe-connection.ts";
import { describeTlsError } from "#net/pki/tls-error.ts";
import { getTextAt } from "../files/yaml-values.ts";

export interface PeerAddress {
  /** Empty if only the URL is known. */
  readonly name: string;
  readonly url: string;
}

export interface PeerFacts extends PeerAddress {
  readonly connection: ProbeResult;
  /** Undefined if the peer gave no valid response, or was not queried. */
  readonly answer: PeerInfo | undefined;
  /** The error text if the query failed. */
  readonly reason: string;
}

export interface PeerInfo extends Cluster {
  /** The peer's etcd version, such as `3.5.16`. */
  readonly version: string;
  /** The shortest of `PROBES` round trips. */
  readonly roundTripMs: number;
  /** The peer's clock minus this machine's, measured in that round trip. */
  readonly aheadMs: number;
}

/** Several probes are needed because a busy machine answers some of them late. */
const PROBES = 5;

/**
 * Queries one peer.
 * @param isWaiting Whether the peer is still bootstrapping. It cannot respond then, so only the connection is tested.
 */
export async function queryPeer(
  peer: PeerAddress,
  probe: ServerProbe,
  isWaiting: boolean,
): Promise<PeerFacts> {
  const connection = await probe.connect(peer.url, !isWaiting);
  if (connection.type !== "connected" || isWaiting)
    return { ...peer, connection, answer: undefined, reason: "" };
  // One connection is reused, so that round trips do not include its setup.
  const pool = new ConnectionPool();
  const options: MemberRequestOptions = { tls: probe.tls.options, timeoutMs: probe.timeoutMs, pool };
  try {
    const cluster = await getMembers(peer.url, options);
    const { server: version } = await getVersion(peer.url, options);
    let best = await queryTime(peer.url, options);
    for (let count = 1; count < PROBES; count++) {
      const next = await queryTime(peer.url, options);
      if (next.roundTripMs < best.roundTripMs) best = next;
    }
    return { ...peer, connection, answer: { ...cluster, version, ...best }, reason: "" };
  } catch (failure) {
    if (!(failure instanceof EnvironmentError)) throw failure;
    // The underlying network error is more useful than the request that failed.
    const reason = failure.cause instanceof Error ? describeTlsError(failure.cause) : failure.message;
    return { ...peer, connection, answer: undefined, reason };
  } finally {
    pool.close();
  }
}

async function queryTime(
  url: string,
  options: MemberRequestOptions,
): Promise<Pick<PeerInfo, "roundTripMs" | "aheadMs">> {
  const startedAt = performance.now();
  const { body } = await requestMember(url, { method: "GET", path: "/raft/probing" }, options);
  const roundTripMs = performance.now() - startedAt;
  const aheadMs = Date.parse(getTextAt(parseJsonObject(body), "Now")) - (Date.now() - roundTripMs / 2);
  if (!Number.isNaN(aheadMs)) return { roundTripMs, aheadMs };
  throw new EnvironmentError(
    "peer_answer",
    `the response from ${url}/raft/probing has no timestamp${excerpt(body)}`,
  );
}
