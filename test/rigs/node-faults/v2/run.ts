/** Runs load and faults together, lets the cluster recover, and checks the history. */

import type { Cluster } from "#test/support/lab/cluster.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { checkHistory } from "#test/support/linearizability/history.ts";
import { Recorder } from "#test/support/linearizability/recorder.ts";
import type { FaultReport } from "../faults.ts";
import { Client } from "./client.ts";

export interface FaultRun {
  readonly seed: number;
  readonly seconds: number;
  /** The run continues until this many operations are recorded, because a busy machine is slow. */
  readonly operationsMin?: number;
  readonly clients: number;
  /** The number of keys in use at a time. */
  readonly keys: number;
}

/** Keys are replaced after this time, which keeps each checked history short. */
const KEY_SECONDS = 10;

/** The interval for checking whether the run is complete. */
const POLL_MS = 100;

/**
 * Runs the load and the faults, and checks the result.
 * @param disturb Injects faults until the signal aborts.
 * @throws Error if the history is not linearizable, or the members' final trees differ.
 */
export async function runV2Faults(
  cluster: Cluster,
  { seed, seconds, operationsMin = 0, clients, keys }: FaultRun,
  disturb: (signal: AbortSignal) => Promise<unknown>,
): Promise<FaultReport> {
  const recorder = new Recorder();
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  const clientList = Array.from(
    { length: clients },
    (_, at) => new Client(`s${seed}c${at}`, urls, recorder, seed * 1000 + at),
  );
  const start = performance.now();
  const round = (): number => Math.floor((performance.now() - start) / (KEY_SECONDS * 1000));
  const ending = new AbortController();
  const looking = setInterval(() => {
    const isLate = performance.now() - start >= seconds * 1000;
    if (isLate && recorder.history.length >= operationsMin) ending.abort();
  }, POLL_MS);
  try {
    const end = ending.signal;
    await Promise.all([
      disturb(end),
      ...clientList.map(async (client) =>
        client.run((random) => `/faults/${seed}/${round()}-${random.below(keys)}`, end),
      ),
    ]);
    await cluster.leader();
    // Read every key from every member, because all acknowledged writes must be there.
    const [reader] = clientList;
    for (const key of new Set(recorder.history.map((operation) => operation.key)))
      for (const url of urls)
        await eventually(`${key} is read from ${url}`, async () => {
          const outcome = observe(await reader?.call(key, () => ({ type: "read" }), url));
          return outcome?.type === "unknown" ? undefined : outcome;
        });
  } finally {
    clearInterval(looking);
    for (const client of clientList) client.close();
  }
  const verdict = checkHistory(recorder.history);
  if (verdict.type !== "linearizable") throw new Error(verdict.text);
  await cluster.waitForSameTree();
  const unheard = recorder.history.filter(({ returned }) => returned === Infinity).length;
  return { operations: verdict.operations, unheard };
}
