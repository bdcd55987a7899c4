/**
 * The metrics that a node records as events occur. Names are etcd's. Source: etcd `server/etcdserver/metrics.go`,
 * `server/wal/metrics.go`, `server/mvcc/metrics.go`, `server/etcdserver/api/snap/metrics.go`.
 */

import { exponentialBuckets, type Registry } from "@prometheus-io/client";
import { FEATURE_GATES, FEATURES, type Features } from "#etcd-core/config/feature-gates.ts";
import { Metrics } from "#lib/metrics.ts";
import type { ApplyMeter } from "../replica/replica-options.ts";
import type { CompactionMetrics } from "./maintenance/compaction.ts";

export type NodeMetrics = ReturnType<typeof createNodeMetrics>;

/** Returns a function for each event. A histogram's function takes its value in the unit of the metric's name. */
export function createNodeMetrics(registry: Registry) {
  const metrics = new Metrics(registry);
  const counter = (name: string, help: string): (() => void) => {
    const metric = metrics.counter(name, help);
    return () => metric.inc();
  };
  const histogram: MakeHistogram = (name, help, buckets = exponentialBuckets(0.001, 2, 14)) => {
    const metric = metrics.histogram(name, help, [], buckets);
    return (value) => metric.observe(value);
  };

  const pending = metrics.gauge(
    "etcd_server_proposals_pending",
    "The current number of pending proposals to commit.",
  );
  // Despite its name, this is a gauge in etcd.
  const walBytes = metrics.gauge("etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.");
  const observeWalWrite = histogram(
    "etcd_disk_wal_write_duration_seconds",
    "The latency distributions of write called by WAL.",
  );
  const applying = metrics.gauge(
    "etcd_server_snapshot_apply_in_progress_total",
    "1 if the server is applying the incoming snapshot. 0 if none.",
  );
  const notPromoted = metrics.counter(
    "etcd_server_learner_promote_failures",
    "The total number of failed learner promotions (likely learner not ready) while this member is leader.",
    ["Reason"],
  );
  return {
    snapshotMarshalled: histogram(
      "etcd_debugging_snap_save_marshalling_duration_seconds",
      "The marshalling cost distributions of save called by snapshot.",
    ),
    snapshotSaved: histogram(
      "etcd_debugging_snap_save_total_duration_seconds",
      "The total latency distributions of save called by snapshot.",
    ),
    databaseSynced: histogram(
      "etcd_snap_db_fsync_duration_seconds",
      "The latency distributions of fsyncing .snap.db file",
    ),
    databaseSaved: histogram(
      "etcd_snap_db_save_total_duration_seconds",
      "The total latency distributions of v3 snapshot save",
      exponentialBuckets(0.1, 2, 10),
    ),
    leaseGranted: histogram(
      "etcd_debugging_lease_ttl_total",
      "Bucketed histogram of lease TTLs.",
      exponentialBuckets(1, 2, 24),
    ),
    ...createCompactionMetrics(metrics, histogram),
    ...createApplyMeter(metrics),
    snapshotApplying: (isApplying: boolean) => applying.set(isApplying ? 1 : 0),
    readIndexSlow: counter(
      "etcd_server_slow_read_indexes_total",
      "The total number of pending read indexes not in sync with leader's or timed out read index requests.",
    ),
    readIndexFailed: counter(
      "etcd_server_read_indexes_failed_total",
      "The total number of failed read indexes seen.",
    ),
    learnerPromoted: counter(
      "etcd_server_learner_promote_successes",
      "The total number of successful learner promotions while this member is leader.",
    ),
    learnerNotPromoted: (reason: string) => notPromoted.inc({ Reason: reason }),
    leaderChanged: counter("etcd_server_leader_changes_seen_total", "The number of leader changes seen."),
    proposalStarted: () => pending.inc(),
    proposalEnded: () => pending.dec(),
    proposalFailed: counter(
      "etcd_server_proposals_failed_total",
      "The total number of failed proposals seen.",
    ),
    slowApply: counter(
      "etcd_server_slow_apply_total",
      "The total number of slow apply requests (likely overloaded from slow disk).",
    ),
    heartbeatSendFailed: counter(
      "etcd_server_heartbeat_send_failures_total",
      "The total number of leader heartbeat send failures (likely overloaded from slow disk).",
    ),
    walSynced: histogram(
      "etcd_disk_wal_fsync_duration_seconds",
      "The latency distributions of fsync called by WAL.",
    ),
    /** The duration includes the sync. */
    walWritten(bytes: number, seconds: number) {
      walBytes.inc(bytes);
      observeWalWrite(seconds);
    },
    backendCommitted: histogram(
      "etcd_disk_backend_commit_duration_seconds",
      "The latency distributions of commit called by backend.",
    ),
    snapshotSynced: histogram(
      "etcd_snap_fsync_duration_seconds",
      "The latency distributions of fsync called by snap.",
    ),
  };
}

type MakeHistogram = (name: string, help: string, buckets?: number[]) => (value: number) => void;

function createCompactionMetrics(metrics: Metrics, histogram: MakeHistogram): CompactionMetrics {
  const pauses = {
    database: histogram(
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Bucketed histogram of db compaction pause duration.",
      exponentialBuckets(1, 2, 13),
    ),
    index: histogram(
      "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
      "Bucketed histogram of index compaction pause duration.",
      exponentialBuckets(0.5, 2, 14),
    ),
  };
  const observeTotal = histogram(
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
    "Bucketed histogram of db compaction total duration.",
    exponentialBuckets(100, 2, 14),
  );
  const last = metrics.gauge(
    "etcd_debugging_mvcc_db_compaction_last",
    "The unix time of the last db compaction. Resets to 0 on start.",
  );
  return {
    compactionPaused: (part, ms) => pauses[part](ms),
    compactionFinished(ms) {
      observeTotal(ms);
      last.set(Math.floor(Date.now() / 1000));
    },
  };
}

function createApplyMeter(metrics: Metrics): ApplyMeter {
  let startedAt = 0;
  const durations = metrics.histogram(
    "etcd_server_apply_duration_seconds",
    "The latency distributions of v2 apply called by backend.",
    ["op", "success", "version"],
    exponentialBuckets(0.0001, 2, 20),
  );
  return {
    onApplyStart() {
      startedAt = performance.now();
    },
    onApplyEnd(version, operation, succeeded) {
      const seconds = (performance.now() - startedAt) / 1000;
      durations.observe({ op: operation, success: String(succeeded), version }, seconds);
    },
  };
}

/** Shows the state of the feature gates, as etcd 3.6 does. */
export function registerFeatureMetrics(registry: Registry, features: Features): void {
  const gauge = new Metrics(registry).gauge(
    "etcd_server_feature_enabled",
    "1 if the feature gate is on, 0 if it is off.",
    ["name", "stage"],
  );
  for (const name of FEATURES) gauge.set({ name, stage: FEATURE_GATES[name].stage }, Number(features[name]));
}
