/** Tests doctor's findings for the agents' responses, and for agents that do not respond. */
import { expect, test } from "vitest";
import { type AgentFacts, assessAgents } from "#agent/cli/doctor/assess-agents.ts";
import { queryAgents } from "#agent/cli/doctor/query-agents.ts";
import type { DataStatus } from "#agent/rules/machine-status.ts";
import type { AnsweringMachine, ConnectionFailure, PeerProbeResult } from "#agent/rules/machine-survey.ts";
import { addVerdict } from "#cli/doctor/assess/verdict.ts";
import { error, type Finding } from "#cli/doctor/finding.ts";
import type { FindingCode } from "#cli/doctor/finding-code.ts";
import { judgeReport } from "#discovery-api/signed/reported-health.ts";
import { UsageError } from "#lib/errors.ts";
import { ATTEMPT } from "#test/unit/agent/api/samples.ts";
import { listCodes } from "#test/unit/cli/doctor/support.ts";
import { member, reportWithHealth, withUnreachable } from "#test/unit/discovery/support/signed-messages.ts";

const members = [1, 2, 3].map((n) => member(n, { agentPort: 2384 }));
const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };

function createData(n: number, more: Partial<DataStatus> = {}): DataStatus {
  return {
    clusterId: "c1",
    memberId: member(n).id,
    members,
    path: "/data",
    state: "intact",
    generation: 0,
    hasLostWrites: false,
    ...more,
  };
}

function createMachine(n: number, more: Partial<AnsweringMachine> = {}): AnsweringMachine {
  return {
    ...member(n),
    instance: `${n}`,
    run: "1",
    exitsToRestart: false,
    settings: {},
    address: `10.0.0.${n}:2384`,
    activity: { type: "running" },
    data: createData(n),
    member: { role: n === 1 ? "leader" : "follower" },
    aside: [],
    faults: [],
    contacts: [],
    attemptedGeneration: 0,
    attempts: [],
    aborted: [],
    takesBackups: false,
    version: "0.4.0",
    freeBytes: 1e12,
    time: 10,
    clockAheadMs: 0,
    ...more,
  };
}

/**
 * Builds the facts that doctor has gathered.
 * @param failure The result at the other machines' agent ports.
 * @param peer The result at every peer URL.
 */
function createFacts(
  machines: readonly AnsweringMachine[],
  failure = REFUSED,
  peer: PeerProbeResult = REFUSED,
): AgentFacts {
  const failures = new Map([1, 2, 3].slice(machines.length).map((n) => [`10.0.0.${n}:2384`, failure]));
  const peers = new Map(members.flatMap(({ peerUrls }) => peerUrls).map((url) => [url, peer]));
  return { type: "asked", survey: { machines, failures, peers }, hints: { contacts: members } };
}

function evaluate(facts: AgentFacts, ...own: FindingCode[]): readonly Finding[] {
  const findings = own.map((code) => error(code, "", ""));
  return addVerdict([{ name: "peers", seen: "", findings }], undefined, assessAgents(facts)).flatMap(
    (section) => section.findings,
  );
}

const TWO = [createMachine(1), createMachine(2)];

test("doctor finds nothing in the answers of a healthy cluster", () => {
  expect(evaluate(createFacts([...TWO, createMachine(3)]))).toEqual([]);
});

test.for<[FindingCode, Partial<AnsweringMachine>]>([
  ["split", { data: createData(3, { clusterId: "c2" }) }],
  ["cannot_report", { faults: [{ kind: "report", problem: "the service needs a key" }] }],
  ["frozen", { attempts: [{ ...ATTEMPT, isOwn: false }] }],
  ["lost_writes", { aside: [createData(3, { folder: "aside-1", hasLostWrites: true })] }],
  [
    "certificate_expired",
    { member: { role: "follower", certificate: { file: "peer.pem", from: 0, until: 5 } } },
  ],
])("doctor reports the agents' finding %s once, in their words", ([code, third]) => {
  const found = evaluate(createFacts([...TWO, createMachine(3, third)])).filter((each) => each.code === code);
  expect(found).toMatchObject([
    { severity: "error", what: expect.stringContaining(member(3).name) as string },
  ]);
});

test("doctor tells a member without its agent from a dead machine", () => {
  expect(listCodes(evaluate(createFacts(TWO, REFUSED, { type: "member", clusterId: "c1" })))).toEqual([
    "agent_silent",
  ]);
  expect(listCodes(evaluate(createFacts(TWO)))).toEqual(["member_unreachable"]);
});

test("doctor keeps the agents' advice on a full database", () => {
  const full = { role: "leader", dbBytes: 99, quotaBytes: 100, revision: 7 } as const;
  const leader = createMachine(1, {
    member: full,
    managesSpace: true,
    alarms: [{ member: "a1", type: "NOSPACE" }],
  });
  expect(evaluate(createFacts([leader, createMachine(2), createMachine(3)]))).toMatchObject([
    { code: "alarm_nospace", fix: expect.stringMatching(/^the agents free the history/) as string },
  ]);
});

test("doctor takes from a report only what no better source knows", () => {
  const report = {
    ...reportWithHealth(0, 1, { ...withUnreachable(2), backupFault: "it failed" }),
    token: "",
  };
  const reported = judgeReport({ report, reportedAt: 0, announcements: [] }, 0);
  const listReported = (...names: readonly ("health" | "agents")[]) => {
    const sources = names.map((name) => ({ name, seen: "", findings: [], isJudged: true }));
    const sections = addVerdict([{ name: "token", seen: "", findings: [] }, ...sources], reported);
    return listCodes(sections.flatMap(({ findings }) => findings));
  };
  expect(listReported()).toEqual(["member_unreachable", "backup_failed"]);
  expect(listReported("health")).toEqual(["backup_failed"]);
  expect(listReported("health", "agents")).toEqual([]);
});

test.for([
  ["timeout", "--agent-port"],
  ["certificate", "--peer-cert"],
] as const)(
  "if every agent fails with a %s, doctor keeps its own findings and advises %s",
  ([type, flag]) => {
    expect(evaluate(createFacts([], { type, text: type }), "majority_gone")).toMatchObject([
      { code: "majority_gone" },
      { code: "agents_unknown", severity: "unchecked", fix: expect.stringContaining(flag) as string },
    ]);
  },
);

test("doctor goes on without a peer certificate", async () => {
  const failure = new UsageError("the agents require a certificate", { advice: "set --peer-cert" });
  const facts = await queryAgents(() => Promise.reject(failure), undefined);
  expect(evaluate(facts)).toMatchObject([{ severity: "unchecked", fix: "set --peer-cert" }]);
});
