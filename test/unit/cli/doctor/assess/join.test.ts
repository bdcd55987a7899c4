import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { assessJoinProgress } from "#cli/doctor/assess/health.ts";
import type { JoinRecord } from "#discovery-api/health/join-record.ts";
import { MemberSchema } from "#etcd-api/proto/gen/rpc_pb.ts";

const peerUrls = ["http://d:2380"];
const MEMBERS = {
  absent: [],
  unstarted: [create(MemberSchema, { peerURLs: peerUrls, isLearner: true })],
  learning: [create(MemberSchema, { peerURLs: peerUrls, isLearner: true, name: "d" })],
  voting: [create(MemberSchema, { peerURLs: peerUrls, name: "d" })],
};

test.each<[JoinRecord["step"] | "unreadable" | undefined, keyof typeof MEMBERS, string]>([
  ["remove", "absent", "warning step 1"],
  ["remove", "voting", "warning step 1"],
  ["add", "absent", "warning step 2"],
  ["add", "unstarted", "error step 3"],
  ["promote", "unstarted", "error step 3"],
  ["promote", "learning", "error step 4"],
  ["promote", "voting", ""],
  ["promote", "absent", ""],
  ["done", "voting", ""],
  ["unreadable", "learning", "unchecked step 4"],
  ["unreadable", "voting", ""],
  [undefined, "learning", ""],
])("doctor assesses a join at step %s, with the member %s, as %j", (step, state, expected) => {
  const joinRecord =
    step === undefined || step === "unreadable" ? step : { step, name: "d", peerUrls, voters: 0 };
  const findings = [...assessJoinProgress({ joinRecord, members: MEMBERS[state] })];
  expect(findings.map(({ severity, what }) => `${severity} ${/step \d/.exec(what)?.[0]}`).join()).toBe(
    expected,
  );
});
