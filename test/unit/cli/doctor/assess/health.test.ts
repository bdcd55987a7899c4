/** Findings for a running cluster, including alarms and missing information. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { assessRunningCluster } from "#cli/doctor/assess/health.ts";
import type { EndpointFacts } from "#cli/doctor/collect/health.ts";
import {
  MemberSchema,
  ResponseHeaderSchema,
  type StatusResponse,
  StatusResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";

const NOW = new Date("2026-03-01T12:00:00Z");

function endpoint(
  errors: string[],
  metrics: Readonly<Record<string, number>> = {},
): EndpointFacts & { readonly status: StatusResponse } {
  const header = create(ResponseHeaderSchema, { clusterId: 1n, memberId: 7n, revision: 42n });
  return {
    url: "http://a:2379",
    connection: { type: "connected", shown: undefined, answer: "" },
    status: create(StatusResponseSchema, {
      header,
      version: "3.5.16",
      leader: 7n,
      raftIndex: 9n,
      raftAppliedIndex: 9n,
      errors,
    }),
    reason: "",
    serves: true,
    metrics: new Map(Object.entries({ etcd_server_has_leader: 1, ...metrics })),
    clock: undefined,
  };
}

const codes = (one: EndpointFacts): string[] =>
  assessRunningCluster({
    endpoints: [one],
    members: [create(MemberSchema, { ID: 7n, name: "a", clientURLs: ["http://a:2379"] })],
    now: NOW,
    isAutoTls: false,
  }).findings.map(({ code }) => code);

test("doctor reports a CORRUPT alarm, with or without a member ID", () => {
  expect(codes(endpoint([]))).toEqual([]);
  expect(codes(endpoint(["memberID:7 alarm:CORRUPT "]))).toEqual(["alarm_corrupt"]);
  // This alarm names no member.
  expect(codes(endpoint(["alarm:CORRUPT "]))).toEqual(["alarm_corrupt"]);
});

test("a learner that has never started does not count toward the quorum", () => {
  const added = (isLearner: boolean): string | undefined =>
    assessRunningCluster({
      endpoints: [endpoint([])],
      members: [
        create(MemberSchema, { ID: 7n, name: "a" }),
        create(MemberSchema, { ID: 8n, peerURLs: ["http://b:2380"], isLearner }),
      ],
      now: NOW,
      isAutoTls: false,
    }).findings.find(({ code }) => code === "member_unstarted")?.what;
  expect(added(false)).toContain("counts toward the quorum");
  expect(added(true)).toMatch(/has never started at \S+$/);
});

test("the leader is reported even without a member list", () => {
  const seen = (leader: bigint): string => {
    const one = endpoint([]);
    const status = { ...one.status, leader };
    return assessRunningCluster({
      endpoints: [{ ...one, status, serves: leader !== 0n }],
      members: [],
      now: NOW,
      isAutoTls: false,
    }).seen;
  };
  expect(seen(0xabcn)).toContain("leader: abc");
  expect(seen(0n)).toContain("no leader");
});

/** Checks a cluster of three in which only the given members respond. */
const checkClusterWith = (...statuses: readonly Partial<StatusResponse>[]): string[] =>
  assessRunningCluster({
    endpoints: statuses.map((status, at) => {
      const one = endpoint([], { etcd_server_quota_backend_bytes: 1000 });
      const header = create(ResponseHeaderSchema, { clusterId: 1n, memberId: BigInt(at + 1) });
      return {
        ...one,
        url: `http://${at + 1}:2379`,
        status: { ...one.status, header, leader: 1n, ...status },
        serves: status.raftAppliedIndex === undefined && status.leader !== 0n,
      };
    }),
    members: [1, 2, 3].map((n) =>
      create(MemberSchema, { ID: BigInt(n), name: `${n}`, clientURLs: [`http://${n}:2379`] }),
    ),
    now: NOW,
    isAutoTls: false,
  }).findings.map(({ code }) => code);

test("doctor reports a member that is cut off or stuck, and a cluster without a leader", () => {
  expect(checkClusterWith({}, {}, {})).toEqual([]);
  expect(checkClusterWith({}, {}, { leader: 0n, raftIndex: 5n, raftAppliedIndex: 5n })).toEqual([
    "member_cut_off",
  ]);
  expect(checkClusterWith({}, {}, { raftAppliedIndex: 5n })).toEqual(["member_stuck"]);
  expect(checkClusterWith({ leader: 0n }, { leader: 0n }, { leader: 0n })).toEqual(["no_quorum"]);
});

test("doctor reports a database at 70 percent of its quota, and a NOSPACE alarm once", () => {
  const question = { members: [], now: NOW, isAutoTls: false };
  const { findings } = assessRunningCluster({
    ...question,
    endpoints: [endpoint(["memberID:7 alarm:NOSPACE "])],
  });
  expect(findings.find(({ code }) => code === "alarm_nospace")?.fix).toContain("`quorate ctl compaction 42`");
  expect(checkClusterWith({ dbSize: 699n })).toEqual([]);
  expect(checkClusterWith({ dbSize: 700n })).toEqual(["quota_near"]);
  expect(
    checkClusterWith({ errors: ["memberID:1 alarm:NOSPACE "] }, { errors: ["memberID:1 alarm:NOSPACE "] }),
  ).toEqual(["alarm_nospace"]);
});

test("only frequent leader changes are reported", () => {
  const changes = (count: number, hours: number, defragmentations = 0): string[] =>
    codes(
      endpoint([], {
        etcd_server_leader_changes_seen_total: count,
        etcd_disk_backend_defrag_duration_seconds_count: defragmentations,
        process_start_time_seconds: NOW.getTime() / 1000 - hours * 3600,
      }),
    );
  expect(changes(4, 0.1)).toEqual([]);
  expect(changes(5, 0.1)).toEqual(["leader_changes"]);
  expect(changes(5, 0.1, 1)).toEqual([]);
  expect(changes(50, 24)).toEqual([]);
  expect(changes(200, 24)).toEqual(["leader_changes"]);
});

test("doctor reports a missing member list, missing metrics and a closed peer port", () => {
  const { findings } = assessRunningCluster({
    endpoints: [{ ...endpoint([]), metrics: new Map() }],
    members: [],
    closedPeerUrls: ["http://a:2380"],
    now: NOW,
    isAutoTls: false,
  });
  expect(findings.map(({ code }) => code)).toEqual([
    "members_unknown",
    "metrics_unknown",
    "peer_port_closed",
  ]);
});

test("the quorum is not stated if the members are unknown", () => {
  const one = endpoint([]);
  const endpoints = [{ ...one, serves: false, status: { ...one.status, leader: 0n } }];
  const { findings } = assessRunningCluster({ endpoints, members: [], now: NOW, isAutoTls: false });
  expect(findings[0]?.what).toBe("the cluster has no quorum: http://a:2379 has no leader");
});

test.for([
  ["refused", 0n, true],
  ["refused", 7n, false],
  ["silent", 0n, false],
  ["wantsCertificate", 0n, false],
] as const)(
  "with two of three members %s and the leader %s, doctor advises a recovery: %s",
  ([type, leader, isNamed]) => {
    const members = ["a", "b", "c"].map((name, at) =>
      create(MemberSchema, { ID: BigInt(7 + at), name, clientURLs: [`http://${name}:2379`] }),
    );
    const first = endpoint([]);
    const others = ["b", "c"].map((name) => ({
      ...first,
      url: `http://${name}:2379`,
      connection: { type },
      status: undefined,
      serves: false,
    }));
    const endpoints = [{ ...first, serves: leader !== 0n, status: { ...first.status, leader } }, ...others];
    const { findings } = assessRunningCluster({ endpoints, members, now: NOW, isAutoTls: false });
    expect(findings.some(({ fix }) => fix.includes("recover the cluster"))).toBe(isNamed);
  },
);
