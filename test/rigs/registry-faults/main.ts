/** One run, as a program that launch.ts starts. Exits with 1 if a check fails. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { etcd34, etcd35, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { injectFaults } from "#test/support/lab/rig/faults.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { formatSeconds, pause } from "#test/support/lab/rig/time.ts";
import { createSeededRandom } from "#test/support/random.ts";
import { checkHistory } from "./check.ts";
import { drawFullRound, drawShortRound, type SiteFault } from "./faults.ts";
import type { History, Outage } from "./history.ts";
import type { RunOptions } from "./launch.ts";
import { Load } from "./load.ts";
import { readFinal } from "./read-final.ts";
import { openSite, type Site, waitUntilHealthy } from "./site.ts";
import { findStoreOutages, measureStorePauses } from "./store-outages.ts";

/** A long fault outlasts etcd's 5 s timeout, so a member survives it only if its request moves elsewhere. */
const ROUNDS = {
  short: { drawFaults: drawShortRound, holdMs: 1500 },
  long: { drawFaults: drawFullRound, holdMs: 5500 },
};
const BETWEEN_FAULTS_MS = 700;
const VIOLATIONS_SHOWN = 10;

/** Injects the faults, and returns the periods without any front end. */
async function disturb(site: Site, load: Load, { length, seed, minutes }: RunOptions): Promise<Outage[]> {
  const { drawFaults, holdMs } = ROUNDS[length];
  const random = createSeededRandom(seed);
  function* drawRounds(): Generator<SiteFault> {
    do yield* drawFaults(site, random);
    while (performance.now() < minutes * 60_000);
  }
  const rest = (): Promise<void> => pause(BETWEEN_FAULTS_MS);
  await rest();
  const faults = await injectFaults(drawRounds(), {
    onFault: (name) => console.log(`${formatSeconds(performance.now())}: ${name}`),
    hold: () => pause(holdMs),
    async recover() {
      // A short run shares its machine with other tests. A slow recovery must not cause more work.
      load.isSuspended = length === "short";
      await waitUntilHealthy([...site.stores, ...site.fronts]);
      load.isSuspended = false;
    },
    rest,
  });
  return faults.filter(({ isOutage }) => isOutage).map(({ from, to }) => ({ from, to }));
}

async function record(site: Site, load: Load, options: RunOptions): Promise<History> {
  const etcds = [etcd34, etcd35, etcd36, etcd37].flatMap((found) =>
    found.type === "found" ? found.value : [],
  );
  const probing = new AbortController();
  const measured = measureStorePauses(
    site.stores.map(({ url }) => url),
    probing.signal,
  );
  const planned = disturb(site, load, options);
  await Promise.race([load.run(etcds, planned), planned.then(() => pause(WAIT_TIMEOUT_MS))]);
  probing.abort();
  const pauses = await measured;
  for (const { from, to } of pauses)
    console.log(`the store paused from ${formatSeconds(from)} to ${formatSeconds(to)}`);
  const outages = [...findStoreOutages(pauses), ...(await planned)];
  for (const token of load.tokens)
    token.finals.push(...(await Promise.all(site.fronts.map((front) => readFinal(front, token)))));
  return { tokens: load.tokens, failedCreations: load.failedCreations, outages };
}

function summarize({ tokens, outages }: History, { statuses }: Load): void {
  for (const [kind, group] of Map.groupBy(
    tokens,
    ({ isReal, protocol }) => `${isReal ? "real" : "simulated"} ${protocol}`,
  )) {
    const outcomes = Map.groupBy(
      group.flatMap(({ members }) => members),
      ({ outcome }) => outcome.type,
    );
    console.log(
      `${kind}: ${group.length} clusters; members: ${[...outcomes].map(([type, all]) => `${all.length} ${type}`).join(", ")}`,
    );
  }
  console.log(`domains: ${tokens.filter(({ domain }) => domain !== undefined).length}`);
  console.log(`/new: ${[...statuses].map(([status, count]) => `${count} with status ${status}`).join(", ")}`);
  for (const { from, to } of outages)
    console.log(`outage from ${formatSeconds(from)} to ${formatSeconds(to)}`);
}

async function run(lab: Lab, options: RunOptions): Promise<void> {
  if (etcd35.type === "missing") throw new Error(etcd35.reason);
  console.log(`times count from ${new Date(performance.timeOrigin).toISOString()}`);
  const load = new Load(lab, createSeededRandom(options.seed));
  const history = await record(await openSite(lab, etcd35.value, options.certificate), load, options);
  summarize(history, load);
  const violations = checkHistory(history);
  for (const { check, token } of violations.slice(0, VIOLATIONS_SHOWN)) {
    console.log(`violated: ${check}`);
    if (token === undefined) continue;
    console.log(`  ${token.protocol}, ${token.url}`);
    for (const { outcome } of token.members)
      if (outcome.type === "failed") console.log(`  ${formatSeconds(outcome.at)}: ${outcome.message}`);
  }
  // Only the first violations are shown in full, so list every check that has failed.
  for (const [check, all] of Map.groupBy(violations, (violation) => violation.check))
    console.log(`${all.length} violations of: ${check}`);
  console.log(`${violations.length} violations`);
  if (violations.length === 0 && history.tokens.length > 0) return;
  const file = join(options.logs, "history.json");
  mkdirSync(options.logs, { recursive: true });
  writeFileSync(file, JSON.stringify({ startedAt: performance.timeOrigin, ...history }));
  throw new Error(`the history is empty or violates a check; it is in ${file}`);
}

if (process.pid !== 1)
  throw new Error("this program changes the network; use `npm run soak -- --of registry`");
const given = JSON.parse(process.argv[2] ?? "") as RunOptions;
process.exit((await runInLab(given, (lab) => run(lab, given))) ? 0 : 1);
