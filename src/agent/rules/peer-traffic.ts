/**
 * Reads from a member's `/metrics` how much it has heard from each peer. Pure. See docs/internals/replacement.md for
 * why `etcd_network_active_peers` is not used. Source: etcd `server/etcdserver/api/rafthttp/metrics.go`.
 */

export interface PeerTraffic {
  readonly isLeader: boolean;
  /** Counted since the member started. A peer that has sent nothing is absent. */
  readonly receivedBytes: ReadonlyMap<bigint, number>;
  readonly sendFailures: ReadonlyMap<bigint, number>;
}

/** @returns undefined unless the text is the metrics of the member `id`. */
export function parsePeerTraffic(metrics: string, id: bigint): PeerTraffic | undefined {
  if (!isMetricsOf(metrics, id)) return undefined;
  return {
    isLeader: /^etcd_server_is_leader 1$/m.test(metrics),
    receivedBytes: seriesOf(metrics, "etcd_network_peer_received_bytes_total", "From"),
    sendFailures: seriesOf(metrics, "etcd_network_peer_sent_failures_total", "To"),
  };
}

/** A load balancer may serve another member's metrics. */
export function isMetricsOf(metrics: string, id: bigint): boolean {
  return seriesOf(metrics, "etcd_server_id", "server_id").has(id);
}

function seriesOf(metrics: string, name: string, label: string): ReadonlyMap<bigint, number> {
  const lines = metrics.matchAll(new RegExp(`^${name}\\{${label}="([\\da-f]{1,16})"\\} (\\S+)$`, "gm"));
  return new Map([...lines].map(([, id, value]) => [BigInt(`0x${id}`), Number(value)]));
}
