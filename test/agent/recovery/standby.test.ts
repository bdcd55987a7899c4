/** The cases that the simulator's world lacks: a lost token, a changed address, and news that only the service carries. */
import { expect, test } from "vitest";
import { reachesMajority } from "#agent/recovery/reaches-majority.ts";
import { Standby } from "#agent/recovery/standby.ts";
import type { KeptReport, RecoveryDisk } from "#agent/recovery/standby-ports.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { member } from "#test/discovery/support/signed-messages.ts";
import type { Message } from "#wire/signed/messages.ts";

const SIGNED = { token: "", time: 0 };
const ANSWER = { ...SIGNED, call: 0, generation: 2 };
const QUORUM: Message = { ...ANSWER, purpose: "offer", machine: "a2", name: "m2", state: "quorum" };

/** Orders a machine that reaches nobody to restore a backup of cluster c1. The token has no report. */
async function recover(quorumReturns?: "before" | "during") {
  const recovery: Message[] = [
    { ...SIGNED, purpose: "rollCall" },
    { ...ANSWER, purpose: "order", machine: "f", revision: 7, replaces: [] },
    ...(quorumReturns === "before" ? [QUORUM] : []),
  ];
  const steps: string[] = [];
  let [proposed, report]: (KeptReport | undefined)[] = [];
  const disk: RecoveryDisk = {
    member: () => undefined,
    report: () => undefined,
    keep: () => undefined,
    position: () => undefined,
    findBackup: () => Promise.resolve(undefined),
    stage: () => {
      steps.push("stage");
      if (quorumReturns === "during") recovery.push(QUORUM);
      const cluster = { clusterId: "c2", members: [member(1)] };
      return Promise.resolve({ cluster, revision: 2e12, sourceId: "c1" });
    },
    propose: (content) => {
      proposed = { ...content, token: "", envelope: { key: "", message: "", signature: "" } };
    },
    proposal: () => proposed && { report: proposed, isAccepted: false },
    install: () => void steps.push("install"),
    discard: () => undefined,
    moveAside: () => undefined,
  };
  await new Standby({
    name: "m1",
    peerUrls: [],
    nonce: "f",
    token: {
      read: () => Promise.resolve({ descriptor: undefined, report, recovery }),
      post: (message) => Promise.resolve("signature" in message && (report = proposed)),
    },
    probe: { views: () => Promise.resolve([]) },
    disk,
    clock: { now: () => 0, date: () => 0, sleep: () => new Promise((resolve) => setImmediate(resolve)) },
    logger: silentLogger,
  }).settle(true);
  return { steps, report };
}

test("a cluster that is recovered from a backup replaces the backup's cluster, although the token has forgotten it", async () => {
  expect(await recover()).toMatchObject({ steps: ["stage", "install"], report: { replaces: ["c1"] } });
});

test.for([
  ["before", []],
  ["during", ["stage"]],
] as const)(
  "a machine that is cut off gives up its order if the others report a quorum %s its work",
  async ([when, steps]) => {
    expect(await recover(when)).toEqual({ steps, report: undefined });
  },
);

test("a survivor at a dead member's address is not a majority of three", async () => {
  const members = [1, 2, 3].map((n) => ({ ...member(n), id: BigInt(n) }));
  const { peerUrls } = member(2);
  const views = (urls: readonly string[]) =>
    Promise.resolve(urls[0] === peerUrls[0] ? [{ clusterId: 0xc1n, members }] : []);
  expect(await reachesMajority({ views }, undefined, { clusterId: "c1", memberId: "1", peerUrls })).toBe(
    false,
  );
});

test.for([
  [[1, 2], false],
  [[1, 2, 5], false],
  [[1, 2, 3], true],
] as const)("of four voters and the learner 5, the members %j are a majority: %s", async ([up, expected]) => {
  const reported = [1, 2, 3, 4, 5].map((n) => member(n, { isLearner: n === 5 }));
  const members = reported.map((each, at) => ({ ...each, id: BigInt(at + 1) }));
  const answering = up.flatMap((n) => member(n).peerUrls);
  const views = ([url = ""]: readonly string[]) =>
    Promise.resolve(answering.includes(url) ? [{ clusterId: 0xc1n, members }] : []);
  expect(await reachesMajority({ views }, { clusterId: "c1", members: reported }, undefined)).toBe(expected);
});
