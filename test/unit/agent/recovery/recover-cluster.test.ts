import { expect, test } from "vitest";
import { type RecoveryIo, recoverCluster } from "#agent/recovery/recover-cluster.ts";
import { type AgentApi, NoAnswerError } from "#agent/rules/agent-api.ts";
import { makeSurvivor, NOW } from "../rules/builders.ts";

const REFUSED = { type: "refused", text: "connection refused" } as const;

/** Runs `quorate recover` just after the leader m1 has lost both followers. The operator declines any plan. */
function recoverBesideLeader(stepsDownAtMs: number): Promise<void> {
  let nowMs = 0;
  const { address } = makeSurvivor(1);
  const survivor: Pick<AgentApi, "inspect"> = {
    inspect() {
      const role = nowMs < stepsDownAtMs ? "leader" : "no-leader";
      return Promise.resolve(makeSurvivor(1, {}, { member: { role, serves: false } }));
    },
  };
  const gone: Pick<AgentApi, "inspect"> = {
    inspect: () => Promise.reject(new NoAnswerError("a follower", REFUSED)),
  };
  const sleep = (ms: number): Promise<void> => {
    nowMs += ms;
    return Promise.resolve();
  };
  const io: RecoveryIo = {
    network: {
      connect: (target) => (target === address ? survivor : gone) as AgentApi,
      probePeer: () => Promise.resolve(REFUSED),
    },
    clock: { now: () => nowMs, date: () => NOW, sleep },
    signal: new AbortController().signal,
    print: () => undefined,
    readHints: () => Promise.resolve({ contacts: [] }),
    addresses: [address],
    attemptId: "7",
    waitMs: 0,
    confirmGone: () => Promise.resolve(true),
    confirmPlan: ({ source }) => Promise.reject(new Error(`declined the plan for ${source.machine.name}`)),
    onHandover: () => undefined,
  };
  return recoverCluster(io, { gone: [] });
}

test("recover waits for a leader that has not yet noticed the loss of its quorum", async () => {
  await expect(recoverBesideLeader(2000)).rejects.toThrow("declined the plan for m1");
});

test("recover stops at a leader that neither serves nor steps down", async () => {
  await expect(recoverBesideLeader(Number.POSITIVE_INFINITY)).rejects.toThrow(
    "m1 says that its cluster has a leader, but it answers no reads",
  );
});
