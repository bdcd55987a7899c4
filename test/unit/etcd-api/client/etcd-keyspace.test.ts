/**
 * Measures a member that answers as etcd's releases do. Source: etcd `server/etcdserver/api/v3rpc/maintenance.go`, where
 * `Status` needs root in v3.5.30 and v3.6.11, and `server/storage/quota.go`.
 */
import { expect, test } from "vitest";
import type { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { createUnavailableError, EtcdError } from "#etcd-api/client/etcd-error.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";

const DENIED = new EtcdError("rejected", RPC_ERRORS.permissionDenied);

function formatMetrics(used: string, quota = "2.097152e+06"): string {
  return `etcd_mvcc_db_total_size_in_use_in_bytes ${used}\netcd_server_quota_backend_bytes ${quota}\n`;
}

/** Each read of the metrics takes the next page, and fails when none is left. */
function open(status: object, ...pages: string[]): EtcdKeyspace {
  return new EtcdKeyspace({
    call: () => (status instanceof Error ? Promise.reject(status) : Promise.resolve(status)),
    fetchMetrics: () =>
      pages.length > 0 ? Promise.resolve(pages.shift()) : Promise.reject(new Error("EOF")),
  } as unknown as EtcdClient);
}

test("if etcd denies its status, each measurement reads the metrics, and fails if those do not help", async () => {
  const keyspace = open(DENIED, formatMetrics("16384"), formatMetrics("1.048576e+06"), "404 page not found");
  expect(await keyspace.space(1)).toEqual({ used: 16_384, capacity: 2 ** 21 });
  expect(await keyspace.space(1)).toEqual({ used: 2 ** 20, capacity: 2 ** 21 });
  await expect(keyspace.space(1)).rejects.toThrow("etcd denies its status");
  await expect(keyspace.space(1)).rejects.toThrow("etcd denies its status");
});

test("a member that is down is not said to deny its status", async () => {
  await expect(open(createUnavailableError("no response")).space(1)).rejects.toThrow("no response");
});

test.for([
  ["in the status", 5n, [], 5],
  ["turned off in the status", -1n, [], Number.POSITIVE_INFINITY],
  ["in the metrics", 0n, [formatMetrics("9", "7")], 7],
  ["turned off in the metrics", 0n, [formatMetrics("9", "-1")], Number.POSITIVE_INFINITY],
  ["hidden", 0n, [], undefined],
] as const)("a quota may be %s", async ([, dbSizeQuota, pages, capacity]) => {
  const keyspace = open({ dbSizeInUse: 1n, dbSizeQuota }, ...pages);
  expect(await keyspace.space(1)).toEqual({ used: 1, capacity });
});
