/** Kills the service under load, again and again, and checks every response against all earlier ones. */

import { setTimeout as delay } from "node:timers/promises";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { ProgramEndedError } from "#test/support/lab/rig/helper.ts";
import { createSeededRandom } from "#test/support/random.ts";
import { actOnce, Nodes, Waiter } from "./clients.ts";
import { Ledger, must } from "./ledger.ts";
import type { ServiceUnderTest } from "./service-under-test.ts";
import type { StartService } from "./transports.ts";

export interface TortureOptions {
  readonly start: StartService;
  readonly seed: number;
  /** The number of kills. */
  readonly rounds: number;
  readonly onRound?: (round: number, ledger: Ledger) => void;
}

export interface TortureSummary {
  readonly kills: number;
  readonly tokens: number;
  readonly registrations: number;
  readonly waiters: number;
}

/** The number of concurrent clients. */
const CLIENTS = 16;
/** The latest moment of a kill, in milliseconds after the start or after the first registrations. */
const KILL_WITHIN_MS = 250;
/** Each round waits for this many registrations, so that a slow machine also has something to lose. */
const REGISTRATIONS_MIN = 3;
/** How many tokens of earlier rounds are checked after each restart. At the end, all of them are checked. */
const RECHECKED_TOKENS = 40;
/** How long waiters may take to finish once their cluster is complete. A slow machine needs a moment to notify them. */
const WAITERS_END_WITHIN_MS = 30_000;
/** One round out of this number kills the service during startup. */
const KILL_AT_START = 8;

/**
 * Runs all rounds.
 * @throws Error with the seed, the round and the violation.
 */
export async function torture(
  lab: Lab,
  { start, seed, rounds, onRound }: TortureOptions,
): Promise<TortureSummary> {
  const random = createSeededRandom(seed);
  const ledger = new Ledger();
  const nodes = new Nodes();
  const waiters: Waiter[] = [];
  let round = 0;
  try {
    for (; round < rounds; round++) {
      const { program, connect } = start(lab);
      if (random.below(KILL_AT_START) === 0) {
        await delay(random.below(KILL_WITHIN_MS));
        await kill(program);
        continue;
      }
      const service = await connect();
      await checkAfterRestart(service, ledger, ledger.tokens.slice(-RECHECKED_TOKENS));
      const registeredBefore = ledger.registrations;
      const underLoad = Promise.withResolvers<void>();
      const load = Array.from({ length: CLIENTS }, async () => {
        while (ledger.registrations < registeredBefore + REGISTRATIONS_MIN)
          await actOnce(service, ledger, random, nodes);
        underLoad.resolve();
        for (;;) await actOnce(service, ledger, random, nodes);
      });
      const following = waiters.filter(({ complete }) => !complete).map((waiter) => waiter.follow(service));
      const ended = Promise.all([...load, ...following].map((work) => runUntilKilled(work)));
      // The first violation ends the run.
      await Promise.race([underLoad.promise, ended]);
      await Promise.race([delay(random.below(KILL_WITHIN_MS)), ended]);
      await kill(program);
      await ended;
      for (const token of ledger.tokens.slice(-2)) waiters.push(new Waiter(token, ledger.getSize(token)));
      onRound?.(round, ledger);
    }
    const service = await start(lab).connect();
    await checkAfterRestart(service, ledger, ledger.tokens);
    await completeAll(service, ledger, nodes, waiters);
    return {
      kills: rounds,
      tokens: ledger.tokens.length,
      registrations: ledger.registrations,
      waiters: waiters.length,
    };
  } catch (error) {
    throw new Error(
      `torture failed at round ${round}, seed ${seed}: ${error instanceof Error ? error.message : String(error)}`,
      { cause: error },
    );
  }
}

async function kill(program: Program): Promise<void> {
  const { code, signal } = await program.stop("SIGKILL");
  must(signal === "SIGKILL", `the service ended by itself with ${signal ?? code}\n${program.tail()}`);
}

/** Checks right after a restart that nothing acknowledged is missing, and that no index has gone back. */
async function checkAfterRestart(
  service: ServiceUnderTest,
  ledger: Ledger,
  tokens: readonly string[],
): Promise<void> {
  const listings = await Promise.all(
    tokens.map(async (token) => [token, await ledger.list(service, token)] as const),
  );
  for (const [token, listing] of listings) ledger.checkAfterRestart(token, listing);
}

async function runUntilKilled(work: Promise<unknown>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!(error instanceof ProgramEndedError)) throw error;
  }
}

/** Fills the clusters that somebody waits for, and checks that every waiter has counted every member. */
async function completeAll(
  service: ServiceUnderTest,
  ledger: Ledger,
  nodes: Nodes,
  waiters: readonly Waiter[],
): Promise<void> {
  const following = waiters.map((waiter) => waiter.follow(service));
  for (const token of new Set(waiters.map((waiter) => waiter.token))) {
    let listing = await ledger.list(service, token);
    while (listing.members.length < listing.size) {
      const { id, value } = nodes.next();
      const createdIndex = await service.register(token, id, value);
      if (createdIndex !== undefined) ledger.recordRegistration(token, id, createdIndex);
      listing = await ledger.list(service, token);
    }
  }
  const late = delay(WAITERS_END_WITHIN_MS, "late" as const, { ref: false });
  must(
    (await Promise.race([Promise.all(following), late])) !== "late",
    `a waiter still waits ${WAITERS_END_WITHIN_MS} ms after all members have registered`,
  );
  for (const waiter of waiters) {
    const { members } = await ledger.list(service, waiter.token);
    waiter.check(members.map(({ id }) => id));
  }
}
