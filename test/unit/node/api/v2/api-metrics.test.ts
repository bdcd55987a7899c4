/** `/metrics`: names, labels and numbers that dashboards for etcd read. */
import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { createNodeMetrics } from "#node/member/node-metrics.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { serveApi } from "./support/serve.ts";

test("/metrics reports v2 requests and the node's state under etcd's metric names", async () => {
  stopClock();
  const { url, node } = await serveApi();
  const put = (value: string): Promise<Response> =>
    fetch(`${url}/v2/keys/a`, { method: "PUT", body: new URLSearchParams({ value }) });
  await put("1");
  await put("2");
  await fetch(`${url}/v2/keys/a?quorum=true`);
  await fetch(`${url}/v2/keys/a`, { method: "HEAD" });
  await fetch(`${url}/v2/keys/none`);
  await fetch(`${url}/v2/keys/a?recursive=true`);
  await fetch(`${url}/v2/keys/a?recursive=x`);
  await fetch(`${url}/health`);
  const response = await fetch(`${url}/metrics`);
  expect(response.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8");
  const lines = (await response.text()).split("\n");
  for (const line of [
    'etcd_http_received_total{method="PUT"} 2',
    'etcd_http_received_total{method="QGET"} 1',
    'etcd_http_received_total{method="GET"} 2',
    'etcd_http_received_total{method="HEAD"} 1',
    'etcd_http_failed_total{code="404",method="GET"} 1',
    'etcd_http_successful_duration_seconds_count{method="PUT"} 2',
    'etcd_http_successful_duration_seconds_bucket{le="2.048",method="QGET"} 1',
    'etcd_debugging_store_writes_total{action="set"} 4',
    'etcd_debugging_store_reads_total{action="getRecursive"} 1',
    "etcd_debugging_store_watchers 0",
    "etcd_debugging_store_watch_requests_total 0",
    "etcd_debugging_store_expires_total 0",
    "etcd_server_health_success 1",
    "etcd_server_health_failures 0",
    "etcd_server_has_leader 1",
    "# TYPE process_resident_memory_bytes gauge",
    "# TYPE process_open_fds gauge",
    "etcd_server_is_leader 1",
    "etcd_server_is_learner 0",
    `etcd_server_proposals_applied_total ${node.committed}`,
    `etcd_server_proposals_committed_total ${node.committed}`,
    'etcd_server_version{server_version="3.5.16"} 1',
    'etcd_server_id{server_id="8e9e05c52164694d"} 1',
    'etcd_cluster_version{cluster_version="3.5"} 1',
  ]) {
    expect(lines).toContain(line);
  }
});

test("/metrics and /version report a missing leader and an undecided cluster version", async () => {
  const { url, node } = await serveApi();
  node.leader = 0n;
  node.clusterVersion = undefined;
  const text = await (await fetch(`${url}/metrics`)).text();
  expect(text).toContain("etcd_server_has_leader 0\n");
  expect(text).toContain("etcd_server_is_leader 0\n");
  expect(text).not.toContain("etcd_cluster_version{");
  expect(await (await fetch(`${url}/version`)).text()).toBe(
    '{"etcdserver":"3.5.16","etcdcluster":"not_decided"}',
  );
});

test("the node's Raft, disk and apply metrics are exported under etcd's names", async () => {
  const registry = new Registry();
  const metrics = createNodeMetrics(registry);
  metrics.leaderChanged();
  metrics.leaseGranted(200);
  metrics.proposalStarted();
  metrics.proposalStarted();
  metrics.proposalEnded();
  metrics.proposalFailed();
  metrics.slowApply();
  metrics.heartbeatSendFailed();
  metrics.walSynced(0.003);
  metrics.walWritten(100, 0.001);
  metrics.walWritten(20, 0.001);
  metrics.snapshotSynced(1);
  metrics.snapshotMarshalled(0.001);
  metrics.snapshotSaved(1);
  metrics.databaseSynced(0.5);
  metrics.databaseSaved(2);
  metrics.snapshotApplying(true);
  metrics.readIndexSlow();
  metrics.readIndexFailed();
  metrics.learnerPromoted();
  metrics.learnerNotPromoted("etcdserver: can only promote a learner member which is in sync with leader");
  metrics.compactionPaused("database", 3);
  metrics.compactionPaused("index", 0.2);
  metrics.compactionFinished(150);
  for (const isGood of [true, true, false]) {
    metrics.onApplyStart();
    metrics.onApplyEnd("v3", "Put", isGood);
  }
  const lines = (await registry.metrics()).split("\n").filter((line) => !line.startsWith("#"));
  for (const line of [
    "etcd_server_leader_changes_seen_total 1",
    "etcd_server_proposals_pending 1",
    "etcd_server_proposals_failed_total 1",
    "etcd_server_slow_apply_total 1",
    "etcd_server_heartbeat_send_failures_total 1",
    "etcd_debugging_lease_ttl_total_sum 200",
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.004"} 1',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 0',
    "etcd_disk_wal_write_bytes_total 120",
    "etcd_snap_fsync_duration_seconds_count 1",
    "etcd_disk_wal_write_duration_seconds_count 2",
    "etcd_debugging_snap_save_marshalling_duration_seconds_count 1",
    "etcd_debugging_snap_save_total_duration_seconds_count 1",
    "etcd_snap_db_fsync_duration_seconds_count 1",
    'etcd_snap_db_save_total_duration_seconds_bucket{le="1.6"} 0',
    'etcd_snap_db_save_total_duration_seconds_bucket{le="3.2"} 1',
    "etcd_server_snapshot_apply_in_progress_total 1",
    "etcd_server_slow_read_indexes_total 1",
    "etcd_server_read_indexes_failed_total 1",
    "etcd_server_learner_promote_successes 1",
    'etcd_server_learner_promote_failures{Reason="etcdserver: can only promote a learner member which is in sync with leader"} 1',
    'etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_bucket{le="4"} 1',
    'etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_bucket{le="0.5"} 1',
    'etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_bucket{le="200"} 1',
    'etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"} 2',
    'etcd_server_apply_duration_seconds_count{op="Put",success="false",version="v3"} 1',
  ]) {
    expect(lines).toContain(line);
  }
});
