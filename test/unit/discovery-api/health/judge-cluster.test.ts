import { readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterFacts, MemberFacts } from "#discovery-api/health/facts.ts";
import type { Verdict } from "#discovery-api/health/judge-cluster.ts";
import { LEADER_CHANGES_MIN, QUOTA_SHARES } from "#discovery-api/health/thresholds.ts";
import { failWith, GONE, HEALTHY, HIDDEN, HUNG, judge, LEADERLESS } from "./members.ts";

const BAD_FLAG = failWith("flag provided but not defined: -x");
const EXPIRED = { ...LEADERLESS, certificate: { from: 0, until: 5, checkedAt: 9 } };
const LEARNER = { isLearner: true, serves: false, isAdvancing: true };

const summarize = ({ state, findings }: Verdict): string =>
  [state, ...findings.map(({ code, machines }) => [code, ...machines].join(" "))].join(", ");
const readAdvice = ({ findings }: Verdict): string => findings.map(({ advice }) => advice).join("\n");

test.for<[string, Partial<MemberFacts>[], Partial<ClusterFacts>?]>([
  ["healthy", [HEALTHY, HEALTHY, HEALTHY]],
  ["healthy", [HEALTHY, HEALTHY, { serves: false, isAdvancing: true, isDefragmenting: true }]],
  ["degraded, member_failed m3", [HEALTHY, HEALTHY, BAD_FLAG]],
  ["down, member_failed m2 m3", [LEADERLESS, BAD_FLAG, BAD_FLAG]],
  ["down, member_failed m1 m2 m3", [BAD_FLAG, BAD_FLAG, BAD_FLAG]],
  ["down, member_failed m2, member_failed m3", [LEADERLESS, BAD_FLAG, failWith("panic")]],
  [
    "down, disk_full m1 m2",
    [failWith("write /a: no space left on device"), { ...BAD_FLAG, isDiskFull: true }],
  ],
  ["degraded, member_stuck m1", [HUNG, { claim: "leader" }, HEALTHY]],
  ["degraded, member_cut_off m3", [HEALTHY, HEALTHY, LEADERLESS]],
  ["down, no_quorum m1 m2 m3", [HUNG, HUNG, HUNG]],
  ["down, no_quorum m1 m2", [HUNG, HUNG, LEADERLESS]],
  ["down, no_quorum m1 m2 m3", [LEADERLESS, LEADERLESS, LEADERLESS]],
  ["down, member_unreachable m2 m3", [LEADERLESS, GONE, GONE]],
  ["down, certificate_expired m1 m2 m3", [EXPIRED, EXPIRED, EXPIRED]],
  ["degraded, quorum_unknown m2 m3", [LEADERLESS, HIDDEN, HIDDEN]],
  ["degraded, quorum_unknown m3, member_unreachable m2", [HUNG, GONE, HIDDEN]],
  ["degraded, vacancy m3", [HEALTHY, HEALTHY, LEARNER]],
  ["degraded, member_failed m3", [HEALTHY, HEALTHY, { ...LEARNER, ...BAD_FLAG }]],
  ["degraded, member_failed m4", [HEALTHY, HEALTHY], { size: 3, newcomers: [{ name: "m4", ...BAD_FLAG }] }],
  ["healthy, spare_failed m4", [HEALTHY], { newcomers: [{ name: "m4", ...BAD_FLAG }] }],
  ["degraded, alarm_corrupt m2", [HEALTHY, HEALTHY], { alarms: [{ member: "a2", type: "CORRUPT" }] }],
  ["forming, not_formed", [], { isForming: true, size: 3 }],
  [
    "forming, not_formed m1",
    [HUNG],
    { isForming: true, size: 3, newcomers: [{ name: "m2" }, { name: "m3" }] },
  ],
  ["forming, member_failed m1 m2", [BAD_FLAG, BAD_FLAG], { isForming: true }],
])("each cause is one finding: %s (case %#)", ([expected, members, more]) => {
  expect(summarize(judge(members, more))).toBe(expected);
});

test("a finding names the effect with its cause, and the same error once for all machines", () => {
  const errors = [1, 2, 3].map((n) => failWith(`m${n} cannot listen on 10.0.0.${n}:2380`));
  expect(judge(errors).findings.map(({ problem }) => problem)).toEqual([
    "the cluster has no quorum: m1, m2, m3 have failed: m1 cannot listen on 10.0.0.1:2380",
  ]);
  expect(judge([HEALTHY, HEALTHY, { ...LEARNER, ...failWith("panic") }]).findings[0]?.problem).toBe(
    "the cluster has 2 of its 3 voters: m3 has failed: panic",
  );
});

test("founders that have failed lead to the guide for a lost quorum once the others are no majority", () => {
  const advise = (...members: Partial<MemberFacts>[]) => readAdvice(judge(members, { isForming: true }));
  expect(advise(BAD_FLAG, LEADERLESS)).toContain("lost-quorum");
  expect(advise(BAD_FLAG, LEADERLESS, LEADERLESS)).not.toContain("lost-quorum");
});

test("names cost no regular expression each, because anybody can report a hundred of them to a service", () => {
  const compile = vi.spyOn(globalThis, "RegExp");
  onTestFinished(() => compile.mockRestore());
  const errors = ["a", "b"].map((name) => ({ ...failWith(`bad flag in ${name}.yaml`), name }));
  expect(judge(errors).findings.map(({ machines }) => machines)).toEqual([["a", "b"]]);
  expect(compile).not.toHaveBeenCalled();
});

describe("the advice", () => {
  const CONDITIONS = [HEALTHY, HUNG, LEADERLESS, GONE, HIDDEN, BAD_FLAG];
  const clusters = CONDITIONS.flatMap((a) => CONDITIONS.flatMap((b) => CONDITIONS.map((c) => [a, b, c])));
  const count = (members: readonly object[], wanted: object): number =>
    members.filter((each) => each === wanted).length;

  test("mentions a recovery exactly if no member serves and a majority is gone", () => {
    expect(clusters.filter((members) => readAdvice(judge(members)).includes("quorate recover"))).toEqual(
      clusters.filter((members) => count(members, GONE) >= 2 && count(members, HEALTHY) === 0),
    );
  });

  test("tells a member to leave exactly if it is stuck and all others are healthy", () => {
    expect(clusters.filter((members) => readAdvice(judge(members)).includes("quorate leave"))).toEqual(
      clusters.filter((members) => count(members, HUNG) === 1 && count(members, HEALTHY) === 2),
    );
    expect(readAdvice(judge([HEALTHY, HEALTHY, HUNG], { size: 5 }))).not.toContain("quorate leave");
  });

  test("mentions a recovery if most founders were lost before the first quorum", () => {
    expect(readAdvice(judge([LEADERLESS, GONE, GONE], { isForming: true }))).toContain("quorate recover");
    expect(readAdvice(judge([BAD_FLAG, BAD_FLAG, GONE], { isForming: true }))).not.toContain("recover");
  });

  test("warns before the restart of a stuck member whose vote is needed", () => {
    expect(readAdvice(judge([HEALTHY, HUNG, GONE]))).toContain("bring back any other member first");
    expect(readAdvice(judge([HEALTHY, HUNG]))).toMatch(/pause in writes(?!.*leave)/);
  });

  test("names the spare that is about to replace a member", () => {
    const newcomers = [{ name: "m4", waitingFor: "member m3 (a3) is silent", replacesInMs: 251_200 }];
    for (const third of [GONE, HUNG, BAD_FLAG]) {
      const advice = readAdvice(judge([HEALTHY, HEALTHY, third], { newcomers }));
      expect(advice).toContain("m4 replaces it in 4m12s");
      expect(advice).not.toContain("a new machine");
    }
  });

  test("names no command of the agent if there are no agents", () => {
    for (const members of clusters)
      expect(readAdvice(judge(members, { hasAgents: false }))).not.toMatch(/quorate (?:join|leave|recover)/);
  });
});

test("the alerts use the judge's thresholds", () => {
  const alerts = readFileSync("deploy/prometheus/alerts.yml", "utf8");
  const shares = [...alerts.matchAll(/quota\w*_bytes\)? (\S+ [\d.]+)$/gm)].map(([, limit]) => limit);
  expect(new Set(shares)).toEqual(new Set([`>= ${QUOTA_SHARES.warn}`]));
  expect(alerts).toContain(`leader_changes_seen_total[15m]) > ${LEADER_CHANGES_MIN - 1}`);
});
