import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { registerPeerMetrics } from "#node/member/peer-metrics.ts";
import { PeerStats } from "#node/peer/stats.ts";

test("per-peer metrics have etcd's names and show the values at the time of the scrape", async () => {
  const registry = new Registry();
  const stats = new PeerStats(1n, "a", 0);
  registerPeerMetrics(registry, 1n, stats);
  expect(await registry.metrics()).not.toContain('To="abc"');

  stats.addPeer(0xabcn);
  const counters = stats.getCounters(0xabcn);
  counters.active = true;
  counters.sentBytes = 77;
  counters.receivedBytes = 78;
  counters.disconnected = 2;
  counters.snapshotSendInflights = 1;
  counters.roundTripSeconds.observe(0.00015);
  counters.roundTripSeconds.observe(100);
  const lines = (await registry.metrics()).split("\n");
  expect(lines).toEqual(
    expect.arrayContaining([
      "# TYPE etcd_network_peer_sent_bytes_total counter",
      'etcd_network_peer_sent_bytes_total{To="abc"} 77',
      'etcd_network_peer_received_bytes_total{From="abc"} 78',
      'etcd_network_peer_sent_failures_total{To="abc"} 0',
      'etcd_network_active_peers{Local="1",Remote="abc"} 1',
      'etcd_network_disconnected_peers_total{Local="1",Remote="abc"} 2',
      'etcd_network_snapshot_send_inflights_total{To="abc"} 1',
      "# TYPE etcd_network_peer_round_trip_time_seconds histogram",
      'etcd_network_peer_round_trip_time_seconds_bucket{le="0.0001",To="abc"} 0',
      'etcd_network_peer_round_trip_time_seconds_bucket{le="0.0002",To="abc"} 1',
      'etcd_network_peer_round_trip_time_seconds_bucket{le="0.0004",To="abc"} 1',
      'etcd_network_peer_round_trip_time_seconds_bucket{le="+Inf",To="abc"} 2',
      'etcd_network_peer_round_trip_time_seconds_count{To="abc"} 2',
    ]),
  );

  // Unknown senders are counted together under id 0, which is not listed as a peer.
  expect(lines).toContain('etcd_network_peer_received_bytes_total{From="0"} 0');
  expect(lines.filter((line) => line.includes('Remote="0"'))).toEqual([]);

  counters.active = false;
  counters.sentBytes = 100;
  const later = await registry.metrics();
  expect(later).toContain('etcd_network_active_peers{Local="1",Remote="abc"} 0');
  expect(later).toContain('etcd_network_peer_sent_bytes_total{To="abc"} 100');
});
