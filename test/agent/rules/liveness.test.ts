import { expect, it } from "vitest";
import { type Observation, type TimedSurvey, toObservation } from "#agent/rules/liveness.ts";
import type { PeerTraffic } from "#agent/rules/peer-traffic.ts";

const MEMBERS = [1n, 2n, 3n, 4n].map((id) => ({
  id,
  name: `m${id}`,
  peerUrls: [],
  clientUrls: [],
  isLearner: id === 4n,
}));
const BEGUN = { type: "unknown", reason: "does not answer, and the observation has just begun" };
const UNCONFIRMED = {
  type: "unknown",
  reason: "does not answer, but the leader's /metrics are unavailable to confirm that",
};
const SILENT = { type: "silent", sinceMs: 100 };

type Changes = Partial<TimedSurvey>;

/**
 * Builds the traffic counters of members 1 and 2.
 * @param bytes How much each of them has received from member 3.
 */
function count(
  leaders: readonly bigint[],
  bytes: readonly number[] = [50, 50],
): Pick<TimedSurvey, "traffic"> {
  const counters = [1n, 2n].map((id, at): [bigint, PeerTraffic] => {
    const receivedBytes = new Map([
      [3n - id, 9],
      [3n, bytes[at] ?? 0],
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
    answering: new Set([1n, 2n]),
    listening: new Set<bigint>(),
    hasLearners: true,
    startMs: at * 1000,
    endMs: at * 1000 + 100,
    ...count([1n]),
    ...more,
  }));
  return surveys.reduce<Observation | undefined>(toObservation, undefined)?.liveness.get(3n);
}

it.for<[string, Changes[], object]>([
  ["is alive if it answers", [{ answering: new Set([3n]) }], { type: "alive" }],
  ["is alive if it accepts connections", [{ listening: new Set([3n]) }], { type: "alive" }],
  ["is alive if only a follower hears it", [{}, count([1n], [50, 51])], { type: "alive" }],
  ["is not silent at first sight", [{}], BEGUN],
  ["is silent since the end of the first survey that missed it", [{}, {}, {}], SILENT],
  [
    "is silent although the leader has heard neither it nor a learner",
    [count([1n], []), count([1n], [])],
    SILENT,
  ],
  ["is silent across a gap of 30 seconds", [{ startMs: 50 }, { endMs: 30_050 }], SILENT],
  ["is observed anew after a longer gap", [{}, { endMs: 30_001 }], BEGUN],
  ["is observed anew under another leader", [{}, count([2n])], BEGUN],
  ["is observed anew after a witness has restarted", [{}, count([1n], [50, 0])], BEGUN],
  ["is not silent if it has just been added", [{ members: MEMBERS.slice(0, 2) }, {}], BEGUN],
  ["is not silent without a leader", [{}, count([])], UNCONFIRMED],
  ["is not silent while two members claim to lead", [{}, count([1n, 2n])], UNCONFIRMED],
])("a member %s", ([, changes, expected]) => {
  expect(assess(changes)).toMatchObject(expected);
});
