import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { LookupQueues } from "#discovery/dns/lookup-queues.ts";

test("a new network's lookup overtakes the backlog of fifty busy networks, and every lookup runs", async () => {
  const queues = new LookupQueues();
  // The main thread answers in the order of the calls.
  const calls: (() => void)[] = [];
  const answered: string[] = [];
  const run = (network: string): Promise<unknown> =>
    queues.run(network, () =>
      new Promise<void>((resolve) => calls.push(resolve)).then(() => answered.push(network)),
    );
  const answerUntil = async (count: number): Promise<void> => {
    for (; answered.length < count; await nextTurn()) calls.shift()?.();
  };
  const flood = Array.from({ length: 500 }, (_, at) => run(`busy ${at % 50}`));
  await answerUntil(100);
  const newcomer = run("new");
  await answerUntil(501);
  await Promise.all([newcomer, ...flood]);
  expect(answered.indexOf("new") - 100).toBeLessThanOrEqual(32);
});
