/** Runs one seed of the registry simulator: clients under faults, then a calm period, and then all front ends must agree. */
import { getTokenLabel } from "#test/unit/discovery/support/token-label.ts";
import { type SimFailure, type SimResult, toFailure } from "../result.ts";
import { Clients, DOMAIN } from "./clients.ts";
import { check } from "./ledger.ts";
import { FAULTY_MS, type RegistryState, RegistryWorld } from "./world.ts";

/** Longer than any pause, cut or late commit, plus the probes that notice them. */
const CALM_MS = 16_000;

/**
 * Simulates the shared registry for one seed.
 * @param keptLines How many of the last events to keep as text.
 */
export async function runRegistrySeed(seed: number, keptLines = 0): Promise<SimResult<RegistryState>> {
  const world = new RegistryWorld(seed, keptLines);
  const { time, trace, faults, states } = world;
  const clients = new Clients(world);
  let failure: SimFailure | undefined;
  let restTicks = 0;
  try {
    await time.run(world.startFrontEnds());
    const work = [1, 2].flatMap(() => [
      clients.formCluster(),
      clients.competeForDomain(),
      clients.reuseCustomToken(),
    ]);
    await time.run(Promise.all([...work, world.injectFaults()]));
    restTicks = time.now - FAULTY_MS;
    await time.pass(CALM_MS);
    await time.run(checkAgreement(world));
  } catch (error) {
    failure = toFailure(error);
  }
  world.stop();
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks,
    lines: [...trace.lines],
  };
}

async function checkAgreement({ frontEnds, ledger, faults }: RegistryWorld): Promise<void> {
  const serials = frontEnds.map(({ discovery }) => discovery.tokens.index);
  check(new Set(serials).size === 1, "same-serial", `the serials are ${serials.join()}`);
  // Only a front end that died during /new can leave a domain with a token that no client knows.
  check(
    faults.counts.crash > 0 || ledger.listOwners(DOMAIN).length === 0,
    "domain-freed",
    `a failed /new still holds ${DOMAIN}`,
  );
  for (const { discovery } of frontEnds) {
    discovery.tokens.checkReady();
    const lookups = [...ledger.clusters].map(async ([token, stored]) => {
      const cached = await discovery.tokens.findByLabel(getTokenLabel(token));
      check(
        JSON.stringify(cached) === JSON.stringify(stored),
        "caches-current",
        `DNS has an old state of ${token}`,
      );
    });
    await Promise.all(lookups);
  }
}
