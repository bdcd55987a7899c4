import { expect, it } from "vitest";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { type AssessedSurvey, assessSurvey } from "#agent/rules/membership/liveness.ts";
import type { PeerTraffic } from "#agent/rules/membership/peer-traffic.ts";

type TimedSurvey = Parameters<typeof assessSurvey>[1];

const MEMBERS = ["1", "2", "3", "4"].map((id) => ({
  id,
  name: `m${id}`,
  peerUrls: [],
  clientUrls: [],
  isLearner: id === "4",
}));
const BEGUN = { type: "unknown", reason: "does not answer, and the observation has just begun" };
const UNCONFIRMED = {
  type: "unknown",
  reason: "does not answer, but the leader's /metrics are unavailable to confirm that",
};
const SILENT = { type: "silent", sinceMs: 100 };

type Changes = Partial<TimedSurvey>;

const ANSWERS: Changes = { answering: new Set(["1", "2", "3"]) };
const FAILURE = { problem: "it has exited", attempts: 2, forMs: 1500 };
const repeat = (length: number, make: (at: number) => Changes): Changes[] =>
  Array.from({ length }, (_, at) => make(at));
const say = (status: Pick<MachineStatus, "member" | "failure">): Changes => ({
  agents: new Map([["3", status]]),
});

/**
 * Builds the traffic counters of members 1 and 2.
 * @param bytes How much each of them has received from member 3.
 */
function count(
  leaders: readonly string[],
  bytes: readonly number[] = [50, 50],
): Pick<TimedSurvey, "traffic"> {
  const counters = ["1", "2"].map((id, at): [string, PeerTraffic] => {
    const receivedBytes = new Map([
      [id === "1" ? "2" : "1", 9],
      ["3", bytes[at] ?? 0],
    ]);
    return [id, { isLeader: leaders.includes(id), receivedBytes, sendFailures: new Map() }];
  });
  return { traffic: new Map(counters) };
}

/**
 * Assesses member 3 after a series of surveys, one a second. By default, member 3 does not answer and member 1 leads.
 */
function assess(changes: readonly Changes[]) {
  const surveys = changes.map((more, at) => ({
    members: MEMBERS,
    record: undefined,
    answering: new Set(["1", "2"]),
    listening: new Set<string>(),
    hasLearners: true,
    startMs: at * 1000,
    endMs: at * 1000 + 100,
    ...count(["1"]),
    ...more,
  }));
  return surveys.reduce<AssessedSurvey | undefined>(assessSurvey, undefined)?.liveness.get("3");
}

it.for<[string, Changes[], object]>([
  ["is alive if it answers", [{ answering: new Set(["3"]) }], { type: "alive" }],
  ["is alive if it accepts connections", [{ listening: new Set(["3"]) }], { type: "alive" }],
  ["is alive if only a follower hears it", [{}, count(["1"], [50, 51])], { type: "alive" }],
  ["that answers is alive for five seconds without a message", repeat(6, () => ANSWERS), { type: "alive" }],
  ["that answers is silent after that", repeat(7, () => ANSWERS), SILENT],
  ["that is paused is silent too", repeat(7, () => ({ listening: new Set(["3"]) })), SILENT],
  [
    "that answers is alive without the leader's counters",
    repeat(9, () => ({ ...ANSWERS, ...count([]) })),
    { type: "alive" },
  ],
  [
    "that serves nothing is alive while the leader hears it",
    repeat(9, (at) => ({
      ...count(["1"], [at, 0]),
      ...say({ member: { role: "follower", serves: false } }),
    })),
    { type: "alive" },
  ],
  [
    "is only silent from the end of a start that works",
    [...repeat(9, () => say({ member: { role: "starting", isAdvancing: true } })), {}],
    { type: "silent", sinceMs: 8100 },
  ],
  [
    "has failed since its first exit, although it is heard between exits",
    [...repeat(9, (at) => count(["1"], [at, 0])), { ...count(["1"], [8, 0]), ...say({ failure: FAILURE }) }],
    { type: "failed", sinceMs: 7600 },
  ],
  [
    "has not failed for longer than the cluster is known to have had a quorum",
    [{}, say({ failure: { ...FAILURE, forMs: 600_000 } })],
    { type: "failed", sinceMs: 100 },
  ],
  ["has not failed after a single exit", [say({ failure: { ...FAILURE, attempts: 1 } })], BEGUN],
  [
    "has not failed while its next start runs and is heard",
    [{}, { ...count(["1"], [51, 50]), ...say({ failure: FAILURE, member: { role: "starting" } }) }],
    { type: "unknown" },
  ],
  ["is not silent at first sight", [{}], BEGUN],
  ["is silent since the end of the first survey that missed it", [{}, {}, {}], SILENT],
  [
    "is silent although the leader has heard neither it nor a learner",
    [count(["1"], []), count(["1"], [])],
    SILENT,
  ],
  ["is silent across a gap of 30 seconds", [{ startMs: 50 }, { endMs: 30_050 }], SILENT],
  ["is observed anew after a longer gap", [{}, { endMs: 30_001 }], BEGUN],
  ["is observed anew under another leader", [{}, count(["2"])], BEGUN],
  ["is observed anew after a witness has restarted", [{}, count(["1"], [50, 0])], BEGUN],
  ["is not silent if it has just been added", [{ members: MEMBERS.slice(0, 2) }, {}], BEGUN],
  ["is not silent without a leader", [{}, count([])], UNCONFIRMED],
  ["is not silent while two members claim to lead", [{}, count(["1", "2"])], UNCONFIRMED],
])("a member %s", ([, changes, expected]) => {
  expect(assess(changes)).toMatchObject(expected);
});
