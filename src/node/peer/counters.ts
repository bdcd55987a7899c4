/** What is counted for each peer, for Prometheus (etcd `rafthttp/metrics.go`: `etcd_network_*`). Pure. */
import { Histogram } from "./histogram.ts";

/** The first bound in seconds, and how many there are: each doubles the one before. */
const ROUND_TRIP_BUCKETS = [0.0001, 16] as const;
const SNAPSHOT_BUCKETS = [0.1, 10] as const;

/** One peer's. The names are those of etcd's metrics, without `peer_` and `_total`. */
export class PeerCounters {
  /** True while a connection works: `active_peers`. */
  active = false;
  /** Times that it stopped working: `disconnected_peers_total`. */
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
  readonly roundTripSeconds: Histogram = new Histogram(...ROUND_TRIP_BUCKETS);
  readonly snapshotSendSeconds: Histogram = new Histogram(...SNAPSHOT_BUCKETS);
  readonly snapshotReceiveSeconds: Histogram = new Histogram(...SNAPSHOT_BUCKETS);
}
