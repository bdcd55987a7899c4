import { expect, it } from "vitest";
import { listAgentAddresses } from "#agent/rules/contact.ts";
import {
  type AnsweringMachine,
  describeSilence,
  findSilentMembers,
  type PeerProbeResult,
} from "#agent/rules/machine-survey.ts";
import {
  EXPIRED,
  makeContact,
  makeData,
  makeMachine,
  makeMember,
  makeSurvey,
  makeSurvivor,
  REFUSED,
  RUNS,
  type Silence,
} from "./builders.ts";

const MOVED = makeMachine(9, { name: "m1", data: makeData(1) });
const TWO_HOSTS = makeMember(1, { peerUrls: ["http://10.0.0.1:2380", "http://10.0.0.2:2380"] });

function findSilent(machines: readonly AnsweringMachine[], silence: Silence = {}, member = makeMember(1)) {
  return findSilentMembers(makeSurvey([...machines, makeSurvivor(3)], silence), {
    clusterId: "c1",
    members: [member],
  });
}

it.for<[string, boolean, PeerProbeResult]>([
  ["connection refused", false, REFUSED],
  ["timed out", false, { type: "timeout", text: "timed out" }],
  ["belongs to cluster c9", false, { type: "member", clusterId: "c9" }],
  ["answers", true, RUNS],
  ["accepts connections", true, { type: "listening" }],
  ["its certificate has expired", true, EXPIRED],
])("a silent member whose peer port shows '%s' may still run: %s", ([text, mayRun, peer]) => {
  const silent = findSilent([], { 1: { peer } });
  expect(silent).toEqual([{ ...makeMember(1), label: "m1", agent: REFUSED, peer, mayRun }]);
  expect(silent.map(describeSilence)).toEqual([`agent: connection refused; peer port: ${text}`]);
});

it.for<[string, AnsweringMachine, PeerProbeResult]>([
  ["answers with its data", makeSurvivor(1), RUNS],
  ["answers without its data", makeMachine(1), REFUSED],
  ["has a new address", MOVED, REFUSED],
  ["has moved, and something else listens at the old address", MOVED, { type: "listening" }],
  ["has moved, and another cluster has the old address", MOVED, { type: "member", clusterId: "c9" }],
  [
    "has the data in an aside folder",
    makeSurvivor(9, {}, { aside: [makeData(1, { folder: "aside-1" })] }),
    REFUSED,
  ],
  ["still answers at an address that it no longer advertises", { ...MOVED, address: "10.0.0.1:2384" }, RUNS],
])("a member is not silent if its machine %s", ([, machine, peer]) => {
  expect(findSilent([machine], { 1: { peer } })).toEqual([]);
});

it("a copy of a disk does not answer for a member that still runs at its listed address", () => {
  expect(findSilent([MOVED], { 1: { peer: RUNS } })).toMatchObject([{ label: "m1", mayRun: true }]);
});

it("an empty machine answers for a member only if it has both its name and its address", () => {
  expect(findSilent([makeMachine(9, { name: "m1" })])).toHaveLength(1);
  const silent = findSilent([makeMachine(1, { name: "other" })], { 1: { peer: RUNS } });
  expect(silent).toMatchObject([{ mayRun: false }]);
  expect(silent.map(describeSilence)).toEqual([
    "agent: another machine answers; peer port: another machine answers",
  ]);
});

it("a member that has never started is known by its ID and its address", () => {
  const unstarted = makeMember(1, { name: "" });
  expect(findSilent([], {}, unstarted)).toMatchObject([{ label: "a1" }]);
  expect(findSilent([makeMachine(1)], {}, unstarted)).toEqual([]);
});

it("an answer at any of a member's addresses counts", () => {
  expect(findSilent([], { 2: { peer: RUNS } }, TWO_HOSTS)).toMatchObject([{ mayRun: true }]);
  expect(findSilent([makeMachine(2)], {}, TWO_HOSTS)).toMatchObject([{ agent: undefined }]);
});

it("no agent is sought at a malformed peer URL", () => {
  expect(listAgentAddresses({ name: "", peerUrls: ["xhttp://a:2380", "http://a:2380x"] })).toEqual([]);
});

it("an agent is sought once on each host of its member's peer URLs", () => {
  const peerUrls = [
    "https://a.example:2380",
    "http://a.example:7001",
    "https://[fd00::1]:2380",
    "unix://socket:1",
  ];
  expect(listAgentAddresses({ name: "", peerUrls })).toEqual(["a.example:2384", "[fd00::1]:2384"]);
  expect(listAgentAddresses({ ...makeContact(1), agentPort: 9 })).toEqual(["10.0.0.1:9"]);
});
