import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseJoinRecord } from "#agent/rules/join-record.ts";
import { parsePeerTraffic } from "#agent/rules/peer-traffic.ts";

const METRICS = `etcd_network_peer_received_bytes_total{From="b"} 1.234567e+06
etcd_network_peer_sent_failures_total{To="c"} 7
etcd_server_id{server_id="a"} 1
etcd_server_is_leader 1
`;

test("peer traffic is parsed only from metrics that carry the expected member id", () => {
  expect(parsePeerTraffic(METRICS, 0xan)).toEqual({
    isLeader: true,
    receivedBytes: new Map([[0xbn, 1_234_567]]),
    sendFailures: new Map([[0xcn, 7]]),
  });
  expect(parsePeerTraffic(METRICS, 0xbn)).toBeUndefined();
  expect(parsePeerTraffic("404 page not found", 0xan)).toBeUndefined();
});

test("parsing corrupted metrics never throws", () => {
  fc.assert(
    fc.property(fc.nat(METRICS.length), fc.string(), (at, noise) => {
      expect(() =>
        parsePeerTraffic(METRICS.slice(0, at) + noise + METRICS.slice(at + 1), 0xan),
      ).not.toThrow();
    }),
  );
});

test("a join record with a field of the wrong type is ignored", () => {
  const record = { step: "add", name: "a", peerUrls: ["http://a:1"], voters: 0 };
  expect(parseJoinRecord(JSON.stringify(record))).toEqual(record);
  fc.assert(
    fc.property(fc.constantFrom(...Object.keys(record)), fc.jsonValue(), (field, value) => {
      expect(parseJoinRecord(JSON.stringify({ ...record, [field]: [value, null] }))).toBeUndefined();
    }),
  );
});
