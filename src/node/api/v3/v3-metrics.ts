/**
 * Metrics of the keyspace, database, leases, watches and auth under etcd's names. Most are read at scrape time. Source:
 * etcd `server/mvcc/metrics.go`, `server/lease/metrics.go`, `server/auth/metrics.go`, `server/etcdserver/metrics.go`,
 * `server/mvcc/backend/metrics.go`.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Metrics } from "#lib/metrics.ts";
import type { V3Context } from "./context.ts";
import type { V3Node } from "./v3-node.ts";

export function registerV3Metrics(context: V3Context): void {
  const metrics = new Metrics(context.registry, "etcd_");
  registerGauges(metrics, context);
  registerCounters(metrics, context);
  registerSince36(metrics, context.node);
}

/** Source: etcd `server/etcdserver/api/membership/metrics.go`, `server/etcdserver/apply/metrics.go`. */
function registerSince36(metrics: Metrics, node: V3Node): void {
  const since36 = <T>(items: readonly T[]): readonly T[] =>
    isVersionAtLeast(node.serverVersion, "3.6") ? items : [];
  metrics.computedGauge(
    "network_known_peers",
    "The current number of known peers.",
    () => since36(node.members).map(({ id }) => [node.memberId.toString(16), id.toString(16), 1]),
    ["Local", "Remote"],
  );
  metrics.computedGauge(
    "debugging_server_alarms",
    "1 for each active alarm of each member.",
    () =>
      since36(node.machine.alarms.get(AlarmType.NONE)).map(({ alarm, memberID }) => [
        alarm === AlarmType.NOSPACE ? "NOSPACE" : "CORRUPT",
        memberID.toString(16),
        1,
      ]),
    ["alarm_type", "server_id"],
  );
}

function registerGauges(metrics: Metrics, { node, database, watchUsage, quotaBytes }: V3Context): void {
  const gauge = metrics.computedGauge.bind(metrics);
  const { watches } = node;
  gauge(
    "mvcc_db_total_size_in_bytes",
    "Total size of the underlying database physically allocated in bytes.",
    () => node.machine.backend.size,
  );
  gauge(
    "mvcc_db_total_size_in_use_in_bytes",
    "Total size of the underlying database logically in use in bytes.",
    () => node.machine.backend.sizeInUse,
  );
  gauge("server_quota_backend_bytes", "Current backend storage quota size in bytes.", () =>
    Number.isFinite(quotaBytes) ? quotaBytes : 0,
  );
  gauge(
    "disk_defrag_inflight",
    "Whether or not defrag is active on the member. 1 means active, 0 means not.",
    () => Number(database.isDefragmenting),
  );
  gauge("debugging_mvcc_keys_total", "Total number of keys.", () => node.machine.kv.keyCount);
  gauge("debugging_mvcc_current_revision", "The current revision of store.", () => node.machine.kv.revision);
  gauge("debugging_mvcc_compact_revision", "The revision of the last compaction in store.", () =>
    Math.max(0, node.machine.kv.compactRevision),
  );
  gauge(
    "debugging_mvcc_total_put_size_in_bytes",
    "The total size of put kv pairs seen by this member.",
    () => node.machine.kv.counts.putBytes,
  );
  gauge("debugging_mvcc_watch_stream_total", "Total number of watch streams.", () => watchUsage.streams);
  gauge("debugging_mvcc_watcher_total", "Total number of watchers.", () => watches.watchCount);
  gauge(
    "debugging_mvcc_slow_watcher_total",
    "Total number of unsynced slow watchers.",
    () => watches.unsyncedCount,
  );
  gauge(
    "debugging_mvcc_pending_events_total",
    "Total number of pending events to be sent.",
    () => watches.pendingCount,
  );
  gauge(
    "mvcc_db_open_read_transactions",
    "The number of currently open read transactions",
    () => node.machine.backend.viewCount,
  );
  gauge("debugging_auth_revision", "The current revision of auth store.", () => node.machine.auth.revision);
}

function registerCounters(metrics: Metrics, { node, watchUsage }: V3Context): void {
  const counter = metrics.computedCounter.bind(metrics);
  const ranges = (): number => node.machine.kv.counts.ranges;
  counter("mvcc_range_total", "Total number of ranges seen by this member.", ranges);
  counter("debugging_mvcc_range_total", "Total number of ranges seen by this member.", ranges);
  counter(
    "debugging_mvcc_db_compaction_keys_total",
    "Total number of db keys compacted.",
    () => node.machine.kv.compactedCount,
  );
  counter("mvcc_put_total", "Total number of puts seen by this member.", () => node.machine.kv.counts.puts);
  counter(
    "mvcc_delete_total",
    "Total number of deletes seen by this member.",
    () => node.machine.kv.counts.deletes,
  );
  counter("mvcc_txn_total", "Total number of txns seen by this member.", () => node.machine.kv.counts.txns);
  counter(
    "debugging_mvcc_events_total",
    "Total number of events sent by this member.",
    () => watchUsage.events,
  );
  counter(
    "debugging_lease_granted_total",
    "The total number of granted leases.",
    () => node.machine.lessor.counts.granted,
  );
  counter(
    "debugging_lease_revoked_total",
    "The total number of revoked leases.",
    () => node.machine.lessor.counts.revoked,
  );
  counter(
    "debugging_lease_renewed_total",
    "The number of renewed leases seen by the leader.",
    () => node.machine.lessor.counts.renewed,
  );
  counter(
    "debugging_server_lease_expired_total",
    "The total number of expired leases.",
    () => node.machine.lessor.counts.expired,
  );
}
