/** The metrics of the v3 state. */

import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { WatchRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { callUnary, openServerStream, openStream, waitTurns } from "./support/calls.ts";
import {
  COMPACT,
  DEFRAGMENT,
  DELETE,
  GRANT,
  HASH,
  HASH_KV,
  PUT,
  RANGE,
  REVOKE,
  SNAPSHOT,
  TXN,
  WATCH,
} from "./support/methods.ts";
import { bytes, type Op, openApi } from "./support/open.ts";

test("operations, leases, watches and the database have metrics", async () => {
  const { api, registry, node } = openApi({ quotaBytes: 1000 });
  const key = bytes("a");
  const stream = openStream(api, WATCH);
  stream.send(encodeMessage(WatchRequestSchema, { requestUnion: { case: "createRequest", value: { key } } }));
  const put = { key, value: bytes("123") };
  await callUnary(api, PUT, put);
  await callUnary(api, RANGE, { key });
  await callUnary(api, RANGE, { key, rangeEnd: bytes("b") });
  const success: Op[] = [
    { request: { case: "requestPut", value: put } },
    { request: { case: "requestRange", value: { key } } },
  ];
  await callUnary(api, TXN, { success });
  await callUnary(api, TXN, { success: success.slice(0, 1) });
  await callUnary(api, DELETE, { key });
  await callUnary(api, COMPACT, { revision: 3n });
  for (const id of [1n, 2n]) await callUnary(api, GRANT, { ID: id, TTL: 100n });
  await callUnary(api, REVOKE, { ID: 1n });
  node.machine.lessor.renew(2n, performance.now());
  await callUnary(api, HASH, {});
  await callUnary(api, HASH_KV, {});
  await callUnary(api, DEFRAGMENT, {});
  openServerStream(api, SNAPSHOT, new Uint8Array(0));
  await waitTurns(20);
  const lines = (await registry.metrics()).split("\n");
  const value = (name: string): number =>
    Number(lines.find((line) => line.startsWith(`${name} `))?.split(" ")[1]);
  expect({
    puts: value("etcd_mvcc_put_total"),
    putBytes: value("etcd_debugging_mvcc_total_put_size_in_bytes"),
    ranges: value("etcd_mvcc_range_total"),
    deletes: value("etcd_mvcc_delete_total"),
    txns: value("etcd_mvcc_txn_total"),
    revision: value("etcd_debugging_mvcc_current_revision"),
    compacted: value("etcd_debugging_mvcc_compact_revision"),
    keys: value("etcd_debugging_mvcc_keys_total"),
    events: value("etcd_debugging_mvcc_events_total"),
    watchers: value("etcd_debugging_mvcc_watcher_total"),
    granted: value("etcd_debugging_lease_granted_total"),
    revoked: value("etcd_debugging_lease_revoked_total"),
    pending: value("etcd_debugging_mvcc_pending_events_total"),
    renewed: value("etcd_debugging_lease_renewed_total"),
    quota: value("etcd_server_quota_backend_bytes"),
    size: value("etcd_mvcc_db_total_size_in_bytes"),
    hashes: value("etcd_mvcc_hash_duration_seconds_count"),
    hashesByRevision: value("etcd_mvcc_hash_rev_duration_seconds_count"),
    defragments: value("etcd_disk_backend_defrag_duration_seconds_count"),
    snapshots: value("etcd_disk_backend_snapshot_duration_seconds_count"),
  }).toEqual({
    puts: 3,
    putBytes: 12,
    ranges: 3,
    deletes: 1,
    txns: 1,
    revision: 5,
    compacted: 3,
    keys: 0,
    events: 4,
    watchers: 1,
    granted: 2,
    revoked: 1,
    pending: 0,
    renewed: 1,
    quota: 1000,
    size: node.dbSize,
    hashes: 1,
    hashesByRevision: 1,
    defragments: 1,
    snapshots: 1,
  });
});
