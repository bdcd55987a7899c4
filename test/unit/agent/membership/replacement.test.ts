import { expect, test } from "vitest";
import { Replacement } from "#agent/membership/replacement.ts";
import type { RunningCluster } from "#agent/rules/membership/survey.ts";
import { silentLogger } from "#lib/log/logger.ts";

const SURVEY_MS = 2000;
const NEWCOMER = { name: "new", peerUrls: ["new"], size: 3 };

/** ReportedMember 1 leads, and member 3 does not answer. Time passes only in surveys and sleeps. */
function createCluster() {
  const state = {
    nowMs: 0,
    connection: 1,
    term: 2,
    heardBytes: 1,
    removedAtMs: 0,
    onLock: (): unknown => undefined,
  };
  let members = ["1", "2", "3"].map((id) => ({
    id,
    name: `m${id}`,
    peerUrls: [`url${id}`],
    clientUrls: [],
    isLearner: false,
  }));
  const done = () => Promise.resolve();
  const sleep = (ms: number) => {
    state.nowMs += ms;
    return done();
  };
  const cluster: RunningCluster = {
    async survey() {
      await sleep(SURVEY_MS);
      const receivedBytes = new Map([
        ["2", state.nowMs],
        ["3", state.heardBytes],
      ]);
      return {
        connection: state.connection,
        term: state.term,
        members,
        record: undefined,
        answering: new Set(["1", "2"]),
        listening: new Set(),
        traffic: new Map([["1", { isLeader: true, receivedBytes, sendFailures: new Map() }]]),
        hasLearners: true,
      };
    },
    tryLock() {
      state.onLock();
      return Promise.resolve({ write: done, release: done });
    },
    remove(removed) {
      state.removedAtMs = state.nowMs;
      members = members.filter(({ id }) => id !== removed);
      return done();
    },
    add: () => Promise.resolve({ memberId: "4", members }),
    promote: done,
    hasDifferentKeys: () => Promise.resolve(false),
  };
  return { state, replacement: new Replacement(cluster, { now: () => state.nowMs, sleep }, silentLogger) };
}

test.for(["connection", "term"] as const)(
  "silence that was observed in one %s does not count in the next",
  async (field) => {
    const { state, replacement } = createCluster();
    const look = async (): Promise<unknown> => (await replacement.survey()).liveness.get("3")?.type;
    expect([await look(), await look()]).toEqual(["unknown", "silent"]);
    state[field]++;
    expect([await look(), await look()]).toEqual(["unknown", "silent"]);
  },
);

test.for([10_000, 11_000, 12_000])(
  "a removal takes the whole wait of %i ms, and one survey at each end",
  async (replaceAfterMs) => {
    const { state, replacement } = createCluster();
    await replacement.join({ ...NEWCOMER, replaceAfterMs });
    expect(state.removedAtMs).toBe(replaceAfterMs + 2 * SURVEY_MS);
  },
);

test("a member that is heard at the very end of the wait gets the whole wait again", async () => {
  const { state, replacement } = createCluster();
  state.onLock = () => (state.heardBytes = 2);
  await replacement.join({ ...NEWCOMER, replaceAfterMs: 10_000 });
  expect(state.removedAtMs).toBe(2 * 10_000 + 3 * SURVEY_MS);
});
