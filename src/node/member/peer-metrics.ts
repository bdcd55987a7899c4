/**
 * Exports the peer counters (`src/node/peer/counters.ts`) to Prometheus. They are read on each scrape, which keeps
 * metrics off the transport's hot path. Source: etcd `server/etcdserver/api/rafthttp/metrics.go`.
 */

import type { Registry } from "@prometheus-io/client";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { type MetricSample, Metrics } from "#lib/metrics.ts";
import { NONE, type NodeId } from "#raft/message.ts";
import type { PeerCounters, PeerHistograms } from "../peer/counters.ts";

export interface CountedPeers {
  readonly histograms: PeerHistograms;
  getAllCounters(): ReadonlyMap<NodeId, PeerCounters>;
}

/** The fields of `PeerCounters` that hold a number. */
type Field = { [K in keyof PeerCounters]: PeerCounters[K] extends number ? K : never }[keyof PeerCounters];

/** `label` is the label that holds the peer's id. */
type Row = readonly [name: string, label: "To" | "From", field: Field, help: string];

const COUNTERS: readonly Row[] = [
  ["peer_sent_bytes_total", "To", "sentBytes", "The total number of bytes sent to peers."],
  ["peer_received_bytes_total", "From", "receivedBytes", "The total number of bytes received from peers."],
  ["peer_sent_failures_total", "To", "sentFailures", "The total number of send failures from peers."],
  [
    "peer_received_failures_total",
    "From",
    "receivedFailures",
    "The total number of receive failures from peers.",
  ],
  ["snapshot_send_success", "To", "snapshotSendSuccess", "Total number of successful snapshot sends"],
  ["snapshot_send_failures", "To", "snapshotSendFailures", "Total number of snapshot send failures"],
  [
    "snapshot_receive_success",
    "From",
    "snapshotReceiveSuccess",
    "Total number of successful snapshot receives",
  ],
  [
    "snapshot_receive_failures",
    "From",
    "snapshotReceiveFailures",
    "Total number of snapshot receive failures",
  ],
];

const GAUGES: readonly Row[] = [
  ["snapshot_send_inflights_total", "To", "snapshotSendInflights", "Total number of inflight snapshot sends"],
  [
    "snapshot_receive_inflights_total",
    "From",
    "snapshotReceiveInflights",
    "Total number of inflight snapshot receives",
  ],
];

export function registerPeerMetrics(registry: Registry, memberId: NodeId, peers: CountedPeers): void {
  const metrics = new Metrics(registry, "etcd_network_");
  const all = (): readonly (readonly [string, PeerCounters])[] =>
    [...peers.getAllCounters()].map(([id, counters]) => [formatId(id), counters]);
  const byPeer = (field: Field) => (): MetricSample[] => all().map(([id, counters]) => [id, counters[field]]);
  for (const [name, label, field, help] of COUNTERS)
    metrics.computedCounter(name, help, byPeer(field), [label]);
  for (const [name, label, field, help] of GAUGES) metrics.computedGauge(name, help, byPeer(field), [label]);

  const byLink = (field: "active" | "disconnected") => (): MetricSample[] =>
    all()
      .filter(([id]) => id !== formatId(NONE))
      .map(([id, counters]) => [formatId(memberId), id, Number(counters[field])]);
  const link = ["Local", "Remote"];
  metrics.computedGauge(
    "active_peers",
    "The current number of active peer connections.",
    byLink("active"),
    link,
  );
  metrics.computedCounter(
    "disconnected_peers_total",
    "The total number of disconnected peers.",
    byLink("disconnected"),
    link,
  );
  for (const histogram of Object.values(peers.histograms)) registry.registerMetric(histogram);
}
