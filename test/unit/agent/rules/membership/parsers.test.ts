import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseLeft, withLeft } from "#agent/rules/membership/cluster-keys.ts";
import { parseMemberMetrics, toPeerTraffic } from "#agent/rules/membership/peer-traffic.ts";
import { parseJoinRecord } from "#discovery-api/health/join-record.ts";

const METRICS = `etcd_network_peer_received_bytes_total{From="b"} 1.234567e+06
etcd_network_peer_sent_failures_total{To="c"} 7
etcd_network_peer_round_trip_time_seconds_sum{To="b"} 0.002
etcd_network_peer_round_trip_time_seconds_count{To="c"} 3
etcd_server_id{server_id="a"} 1
etcd_server_is_leader 1
`;

const parsePeerTraffic = (metrics: string, id: string) => toPeerTraffic(parseMemberMetrics(metrics, id));

test("peer traffic is parsed only from metrics that carry the expected member id", () => {
  expect(parsePeerTraffic(METRICS, "a")).toEqual({
    isLeader: true,
    receivedBytes: new Map([["b", 1_234_567]]),
    sendFailures: new Map([["c", 7]]),
    roundTripSeconds: new Map([["b", 0.002]]),
  });
  expect(parsePeerTraffic(METRICS, "b")).toBeUndefined();
  expect(parsePeerTraffic("404 page not found", "a")).toBeUndefined();
});

test("parsing corrupted metrics never throws", async () => {
  await fc.assert(
    fc.property(fc.nat(METRICS.length), fc.string(), (at, noise) => {
      expect(() => parsePeerTraffic(METRICS.slice(0, at) + noise + METRICS.slice(at + 1), "a")).not.toThrow();
    }),
  );
});

test("a join record with a field of the wrong type is ignored", async () => {
  const record = { step: "add", name: "a", peerUrls: ["http://a:1"], voters: 0 };
  expect(parseJoinRecord(JSON.stringify(record))).toEqual(record);
  await fc.assert(
    fc.property(fc.constantFrom(...Object.keys(record)), fc.jsonValue(), (field, value) => {
      expect(parseJoinRecord(JSON.stringify({ ...record, [field]: [value, null] }))).toBeUndefined();
    }),
  );
});

test.for([
  "not JSON",
  '{"step":"add","name":"a","voters":0,"peerUrls":"a"}',
  '{"step":"add","name":"a","voters":0,"peerUrls":["a",1]}',
])("the join record %s is ignored", (text) => {
  expect(parseJoinRecord(text)).toBeUndefined();
});

test("only the last 64 valid IDs are read from the list of members that have left", () => {
  expect(withLeft("", "a")).toBe("a");
  expect(parseLeft(`a 0 0b xa ax  ${"f".repeat(16)} ${"f".repeat(17)}`)).toEqual(["a", "f".repeat(16)]);
  const ids = Array.from({ length: 65 }, (_, at) => String(at + 1));
  expect(parseLeft(ids.join(" "))).toEqual(ids.slice(1));
});

test("a member's metrics give its role, version, size and progress", () => {
  const page = `etcd_debugging_mvcc_current_revision 2.000000000007e+12
etcd_debugging_mvcc_compact_revision 5
etcd_disk_defrag_inflight 1
etcd_mvcc_db_total_size_in_bytes 20480
etcd_mvcc_db_total_size_in_use_in_bytes 16384
etcd_server_quota_backend_bytes 2.147483648e+09
etcd_network_peer_received_bytes_total{From="0"} 120
etcd_server_has_leader 1
etcd_server_id{server_id="a"} 1
etcd_server_is_leader 0
etcd_server_version{server_version="3.6.0-rc.1"} 1
etcd_server_proposals_applied_total 9
`;
  expect(parseMemberMetrics(page, "a")).toEqual({
    role: "follower",
    version: "3.6.0-rc.1",
    dbBytes: 20_480,
    dbInUseBytes: 16_384,
    quotaBytes: 2 ** 31,
    isDefragmenting: true,
    compactRevision: 5,
    revision: 2e12 + 7,
    appliedIndex: 9,
    traffic: { receivedBytes: {}, sendFailures: {}, roundTripSeconds: {} },
  });
  expect(parsePeerTraffic(page, "a")?.isLeader).toBe(false);
  expect(parseMemberMetrics(page.replace("has_leader 1", "has_leader 0"), "a")?.role).toBe("no-leader");
  expect(parseMemberMetrics(page.replace("20480", "1e99"), "a")?.dbBytes).toBeUndefined();
});
