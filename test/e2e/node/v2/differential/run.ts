/** Runs one seed: generated requests without TTLs, then with TTLs, and then the fixed sequences. */

import { Generator } from "./generator.ts";
import { type KnownDifference, Lockstep, type Server, WATCHES_MAX } from "./lockstep.ts";
import type { RawRequest } from "./raw-request.ts";
import { SEQUENCES } from "./sequences.ts";

export interface RunOptions {
  readonly seed: number;
  /** The number of requests to generate. */
  readonly requests: number;
  readonly known: readonly KnownDifference[];
}

export interface RunResult {
  readonly compared: number;
  /** The reasons of the known differences that occurred. */
  readonly met: ReadonlySet<string>;
}

/**
 * Runs the differential test for one seed.
 * @param servers Two new, empty single-member clusters named `m`. The first is the reference.
 * @throws DifferenceError at the first unknown difference.
 */
export async function runDifferential(
  servers: readonly [Server, Server],
  { seed, requests, known }: RunOptions,
): Promise<RunResult> {
  const lockstep = new Lockstep(servers, known);
  try {
    await sendGenerated(lockstep, new Generator(seed, false), Math.ceil(requests / 2));
    lockstep.forgetRaftIndexes();
    await sendGenerated(lockstep, new Generator(seed + 1, true), Math.floor(requests / 2));
    for (const sequence of SEQUENCES) await sequence(lockstep);
  } finally {
    lockstep.close();
  }
  return { compared: lockstep.compared, met: lockstep.met };
}

async function sendGenerated(lockstep: Lockstep, generator: Generator, requests: number): Promise<void> {
  for (let sent = 0; sent < requests; sent++) {
    const request: RawRequest = generator.next();
    if (request.watched === undefined) generator.observe(await lockstep.send(request));
    else await lockstep.watch(request, request.watched);
    if (lockstep.openWatches >= WATCHES_MAX) await lockstep.endWatches();
  }
  await lockstep.endWatches();
}
