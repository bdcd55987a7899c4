/** Per-peer counters for Prometheus (etcd `rafthttp/metrics.go`: `etcd_network_*`). Pure. */
import { exponentialBounds, PlainHistogram } from "#lib/plain-histogram.ts";

const ROUND_TRIP_BUCKETS = exponentialBounds(0.0001, 2, 16);
const SNAPSHOT_BUCKETS = exponentialBounds(0.1, 2, 10);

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
  readonly roundTripSeconds = new PlainHistogram(ROUND_TRIP_BUCKETS);
  readonly snapshotSendSeconds = new PlainHistogram(SNAPSHOT_BUCKETS);
  readonly snapshotReceiveSeconds = new PlainHistogram(SNAPSHOT_BUCKETS);
}
