/** Per-peer counters for Prometheus (etcd `rafthttp/metrics.go`: `etcd_network_*`). */
import { exponentialBuckets, Histogram } from "@prometheus-io/client";

export type PeerHistograms = ReturnType<typeof createPeerHistograms>;

/** Creates the histograms that all peers of a member share. `registerPeerMetrics` publishes them. */
export function createPeerHistograms() {
  const create = (
    name: string,
    help: string,
    label: string,
    buckets = exponentialBuckets(0.1, 2, 10),
  ): Histogram<string> =>
    new Histogram({
      name: `etcd_network_${name}_seconds`,
      help,
      labelNames: [label],
      buckets,
      registers: [],
    });
  return {
    roundTrip: create(
      "peer_round_trip_time",
      "Round-Trip-Time histogram between peers",
      "To",
      exponentialBuckets(0.0001, 2, 16),
    ),
    snapshotSend: create(
      "snapshot_send_total_duration",
      "Total latency distributions of v3 snapshot sends",
      "To",
    ),
    snapshotReceive: create(
      "snapshot_receive_total_duration",
      "Total latency distributions of v3 snapshot receives",
      "From",
    ),
  };
}

/** The fields are named after etcd's metrics, without `peer_` and `_total`. */
export class PeerCounters {
  /** True while a connection works: `active_peers`. */
  active = false;
  /** `disconnected_peers_total` */
  disconnected = 0;
  sentBytes = 0;
  receivedBytes = 0;
  sentFailures = 0;
  receivedFailures = 0;
  snapshotSendSuccess = 0;
  snapshotSendFailures = 0;
  snapshotSendInflights = 0;
  snapshotReceiveSuccess = 0;
  snapshotReceiveFailures = 0;
  snapshotReceiveInflights = 0;
  readonly roundTripSeconds: Histogram.Internal<string>;
  readonly snapshotSendSeconds: Histogram.Internal<string>;
  readonly snapshotReceiveSeconds: Histogram.Internal<string>;

  /** @param id The peer's ID in hex. */
  constructor({ roundTrip, snapshotSend, snapshotReceive }: PeerHistograms, id: string) {
    roundTrip.zero({ To: id });
    snapshotSend.zero({ To: id });
    snapshotReceive.zero({ From: id });
    this.roundTripSeconds = roundTrip.labels(id);
    this.snapshotSendSeconds = snapshotSend.labels(id);
    this.snapshotReceiveSeconds = snapshotReceive.labels(id);
  }
}
