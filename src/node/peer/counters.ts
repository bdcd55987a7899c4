/** Per-peer counters for Prometheus (etcd `rafthttp/metrics.go`: `etcd_network_*`). Pure. */
import { Histogram } from "./histogram.ts";

/** The first bound in seconds, and the number of buckets. Each bound doubles the previous one. */
const ROUND_TRIP_BUCKETS = [0.0001, 16] as const;
const SNAPSHOT_BUCKETS = [0.1, 10] as const;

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
  readonly roundTripSeconds: Histogram = new Histogram(...ROUND_TRIP_BUCKETS);
  readonly snapshotSendSeconds: Histogram = new Histogram(...SNAPSHOT_BUCKETS);
  readonly snapshotReceiveSeconds: Histogram = new Histogram(...SNAPSHOT_BUCKETS);
}
