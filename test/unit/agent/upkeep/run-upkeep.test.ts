import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { Replacement } from "#agent/membership/replacement.ts";
import type { Lineage } from "#agent/rules/lineage.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { raceWithAbort } from "#agent/system/abort.ts";
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { TokenReader } from "#agent/token/token-reader.ts";
import { runUpkeep } from "#agent/upkeep/run-upkeep.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { member } from "#test/unit/discovery/support/signed-messages.ts";
import { FakeService } from "./fake-service.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const members = [1, 2, 3].map((n) => member(n));
const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1000);
const sleep = (ms: number, signal: AbortSignal) =>
  raceWithAbort(new Promise<void>((resolve) => setTimeout(resolve, ms)), signal);
const readAs = (clusterId: string) => () => Promise.resolve({ clusterId, members, isLeader: true });

/** Runs the upkeep of the leader a1. Each agent's port is its member's ID. */
function start(service: FakeService, clusterId = "c1", lineage?: Lineage) {
  const faults = new Map<string, unknown>();
  const silent = new Set<string>();
  const changes = new Map<string, () => Partial<MachineStatus>>();
  const cluster = { survey: () => Promise.resolve({ members: [] }), close: () => undefined };
  const context = {
    machine: {
      contact: { ...member(1), agentPort: 0xa1 },
      logger: silentLogger,
      policy: {},
      disk: { readIdentity: () => ({ clusterId, memberId: "a1" }) },
      clock: (signal: AbortSignal) => ({
        now: Date.now,
        date: Date.now,
        sleep: (ms: number) => sleep(ms, signal),
      }),
      openMembers: () => ({
        readMemberLists: () => Promise.resolve([{ clusterId: clusterId }]),
        openCluster: () => cluster,
      }),
    },
    token: new TokenReader(service.key.token, () => service, openReportMemory(service.key.token), Date.now),
    askAgent: ({ id }: { id: string }) => {
      const status = {
        agentPort: Number.parseInt(id, 16),
        activity: { type: "running" },
        member: { role: "follower", cluster: { clusterId, members } },
        ...changes.get(id)?.(),
      };
      return Promise.resolve(silent.has(id) ? undefined : status);
    },
    lineage: () => lineage,
    setFault: (kind: string, fault: unknown) => faults.set(kind, fault),
  };
  const done = () => Promise.resolve();
  const io = {
    readCluster: readAs(clusterId),
    updatePeerUrls: done,
    checkHealing: done,
    backUp: done,
    openMaintenance: () => ({
      compact: done,
      defragment: done,
      moveLeader: done,
      disarm: done,
    }),
    requestTransfer: done,
    random: () => 0.5,
  };
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const running = runUpkeep(context as unknown as AgentContext, io, stop.signal);
  return { faults, silent, changes, io, stop, running };
}

function createLineage(clusterId: string, generation: number, replacedId: string): Lineage {
  const replaces = [{ clusterId: replacedId, generation: 1 }];
  return { clusterId, generation, size: 5, replaces } as unknown as Lineage;
}

test("a member whose agent falls silent stays up and keeps its agent's port, also in an operator's report", async () => {
  const service = new FakeService();
  const { silent } = start(service);
  await pass(10);
  silent.add("a2");
  await pass(120);
  expect(service.accepted).toHaveLength(2);
  expect(service.report?.health?.members[1]).toMatchObject({ state: "up", isAgentSilent: true });
  await adoptCluster({ token: service, readCluster: readAs("c1") }, { supersedes: false });
  expect(service.report?.members.map(({ agentPort }) => agentPort)).toEqual([0xa1, 0xa2, 0xa3]);
});

test("a member that hangs is reported as stuck and leaves DNS, although it claims to lead", async () => {
  const service = new FakeService();
  const { changes } = start(service);
  await pass(10);
  changes.set("a2", () => ({ member: { role: "leader", serves: false } }));
  await pass(10);
  expect(service.report?.health?.members.map(({ state, condition }) => `${state} ${condition}`)).toEqual([
    "up healthy",
    "unreachable stuck",
    "up healthy",
  ]);
});

test("a member whose agent is silent is stuck once the leader no longer hears it", async () => {
  const service = new FakeService();
  const { silent, changes } = start(service);
  await pass(10);
  silent.add("a2").add("a3");
  changes.set("a1", () => ({
    member: { role: "leader", traffic: { receivedBytes: { a2: 7, a3: Date.now() }, sendFailures: {} } },
  }));
  await pass(20);
  expect(service.report?.health?.members.slice(1)).toMatchObject([
    { state: "unreachable", condition: "stuck" },
    { state: "up", isAgentSilent: true },
  ]);
});

test.for([
  ["flag provided but not defined: -foo", "flag provided but not defined: -foo"],
  ['invalid value "hunter2" for flag -x', "invalid value … for flag -x"],
] as const)("a report quotes the error %j of a failed member as %j", async ([problem, error]) => {
  const service = new FakeService();
  const failure = { problem, attempts: 3, forMs: 9000 };
  start(service).changes.set("a2", () => ({ activity: { type: "failed" }, member: undefined, failure }));
  await pass(10);
  expect(service.report?.health?.members[1]).toMatchObject({
    state: "unreachable",
    condition: "failed",
    error,
  });
});

test("lasting failures become faults with their codes, until they are over", async () => {
  const service = new FakeService();
  service.failure = new EnvironmentError("unreachable", "down");
  const { faults, io } = start(service);
  io.checkHealing = () => Promise.reject(new EnvironmentError("wrong_address", "hidden"));
  await pass(5);
  expect(faults.get("report")).toBeUndefined();
  await pass(15);
  expect(Object.fromEntries(faults)).toMatchObject({
    report: { code: "unreachable" },
    healing: { code: "wrong_address" },
  });
  service.failure = undefined;
  io.checkHealing = () => Promise.resolve();
  await pass(60);
  expect(Object.fromEntries(faults)).toStrictEqual({
    report: undefined,
    healing: undefined,
    space: undefined,
  });
});

test.for([new TypeError("planted"), new RefusedError("join_denied", "planted")])(
  "%s in a promotion does not stop the reports",
  async (error) => {
    const finish = vi.spyOn(Replacement.prototype, "finish").mockRejectedValue(error);
    const service = new FakeService();
    start(service);
    await pass(5);
    expect(finish).toHaveBeenCalled();
    expect(service.report?.clusterId).toBe("c1");
  },
);

test("a wrong secret prevents only the reports of a running member, not its promotion", async () => {
  const finish = vi.spyOn(Replacement.prototype, "finish").mockResolvedValue();
  const service = new FakeService();
  service.failure = new RefusedError("bad_secret", "planted");
  const { faults } = start(service);
  await pass(20);
  expect(faults.get("report")).toMatchObject({ code: "bad_secret" });
  expect(finish).toHaveBeenCalled();
});

test("a service that never answers does not delay the end of the upkeep", async () => {
  const service = new FakeService();
  service.read = () => new Promise(() => undefined);
  const { stop, running } = start(service);
  await pass(5);
  stop.abort();
  await expect(running).resolves.toBeUndefined();
});

test("a recovered cluster creates a lost token with its lineage's generation and size", async () => {
  const service = new FakeService();
  start(service, "c2", createLineage("c2", 4, "c1"));
  await pass(1);
  expect(service.report).toMatchObject({ clusterId: "c2", generation: 4, size: 5, replaces: ["c1"] });
});

test.for([
  ["a cluster that it replaces", 2, "c2", ["c2 3", "c3 4"]],
  ["a lower generation", 7, "c1", ["c2 3", "c3 7"]],
  ["a rival of the same generation", 3, "c1", ["c2 3"]],
] as const)(
  "a recovered cluster and %s do not take turns at the token",
  async ([, generation, replacedId, reports]) => {
    const service = new FakeService();
    const first = start(service, "c2", createLineage("c2", 3, "c1"));
    await pass(1);
    const second = start(service, "c3", createLineage("c3", generation, replacedId));
    await pass(120);
    expect(service.accepted.map((report) => `${report.clusterId} ${report.generation}`)).toEqual(reports);
    const loser = reports.length === 1 ? second : first;
    expect(loser.faults.get("report")).toMatchObject({ code: "other_cluster" });
  },
);
