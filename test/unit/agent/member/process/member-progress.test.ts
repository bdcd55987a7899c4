import { expect, test } from "vitest";
import { MemberProgress, measureWork, type ProcessWork } from "#agent/member/process/member-progress.ts";
import type { MemberStatus } from "#agent/rules/machine-status.ts";
import { linux } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";

const CLUSTER = { clusterId: "c1", members: [] };
const STARTING: MemberStatus = { role: "starting", serves: false };
const LAGGING: MemberStatus = { role: "follower", serves: false, appliedIndex: 7 };

/** Polls a member every five seconds for a minute, and returns whether it is advancing in the end. */
function watch(describe: (second: number) => MemberStatus & Partial<ProcessWork>): boolean {
  const progress = new MemberProgress(0);
  let isAdvancing = false;
  for (let second = 5; second <= 60; second += 5) {
    const { cpuMs = 0, diskBytes = 0, ...status } = describe(second);
    isAdvancing = progress.update(status, () => ({ cpuMs, diskBytes }), 1000 * second);
  }
  return isAdvancing;
}

test.for<[string, Parameters<typeof watch>[0]]>([
  ["applies entries", (second) => ({ ...LAGGING, appliedIndex: second })],
  ["receives a snapshot", (second) => ({ ...LAGGING, snapshotBytes: second })],
  ["uses the CPU to read its log", (second) => ({ ...STARTING, cpuMs: 500 * second })],
  ["uses its disk at its start", (second) => ({ ...STARTING, cluster: CLUSTER, diskBytes: 1e6 * second })],
])("a member that %s is advancing", ([, describe]) => {
  expect(watch(describe)).toBe(true);
});

test.for<[string, Parameters<typeof watch>[0]]>([
  ["waits at its start", (second) => ({ ...STARTING, cpuMs: 10 * second, diskBytes: 4096 * second })],
  ["keeps dialling its peers", (second) => ({ ...STARTING, cluster: CLUSTER, cpuMs: 500 * second })],
  ["only writes its log", (second) => ({ ...LAGGING, cpuMs: 500 * second, diskBytes: 1e6 * second })],
  ["has stopped applying entries", (second) => ({ ...LAGGING, appliedIndex: Math.min(second, 40) })],
  ["served until a moment ago", (second) => ({ ...LAGGING, serves: second < 60, appliedIndex: second })],
  ["its agent cannot read", (second) => ({ role: "unknown", cpuMs: 500 * second })],
])("a member that %s is not advancing", ([, describe]) => {
  expect(watch(describe)).toBe(false);
});

test("a member that has just been started is advancing", () => {
  expect(new MemberProgress(0).update(STARTING, () => ({ cpuMs: 0, diskBytes: 0 }), 2000)).toBe(true);
});

test("the CPU time of a process is what it reports itself", (context) => {
  requireFound(context, linux);
  const { user, system } = process.cpuUsage();
  const { cpuMs } = measureWork([process.pid, undefined]);
  expect(Math.abs(cpuMs - (user + system) / 1000)).toBeLessThan(500);
  expect(cpuMs).toBeGreaterThan(0);
});
