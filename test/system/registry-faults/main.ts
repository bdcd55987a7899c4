/** One run, as a program that launch.ts starts. Exits with 1 if a check fails. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "#test/sim/random.ts";
import { etcd34, etcd35, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { checkHistory } from "./check.ts";
import { drawFullRound, drawShortRound } from "./faults.ts";
import type { History, Outage } from "./history.ts";
import type { RunOptions } from "./launch.ts";
import { Load } from "./load.ts";
import { readFinal } from "./read-final.ts";
import { openSite, type Site, waitUntilHealthy } from "./site.ts";
import { measureStoreOutages } from "./store-outages.ts";

/** A long fault outlasts etcd's 5 s timeout, so a member survives it only if its request moves elsewhere. */
const ROUNDS = {
  short: { drawFaults: drawShortRound, holdMs: 1500 },
  long: { drawFaults: drawFullRound, holdMs: 5500 },
};
const BETWEEN_FAULTS_MS = 700;
const VIOLATIONS_SHOWN = 10;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Injects the faults, and returns the periods without any front end. */
async function disturb(site: Site, load: Load, { length, seed, minutes }: RunOptions): Promise<Outage[]> {
  const { drawFaults, holdMs } = ROUNDS[length];
  const random = new Random(seed);
  const outages: Outage[] = [];
  do {
    for (const fault of drawFaults(site, random)) {
      await pause(BETWEEN_FAULTS_MS);
      const from = performance.now();
      print(`${formatSeconds(from)}: ${fault.name}`);
      await fault.during(() => pause(holdMs));
      // A short run shares its machine with other tests. A slow recovery must not cause more work.
      load.isSuspended = length === "short";
      await waitUntilHealthy([...site.stores, ...site.fronts]);
      load.isSuspended = false;
      if (fault.isOutage === true) outages.push({ from, to: performance.now() });
    }
  } while (performance.now() < minutes * 60_000);
  return outages;
}

async function record(site: Site, load: Load, options: RunOptions): Promise<History> {
  const etcds = [etcd34, etcd35, etcd36, etcd37].flatMap((found) =>
    found.type === "found" ? found.value : [],
  );
  const loading = new AbortController();
  const probing = new AbortController();
  const measured = measureStoreOutages(
    site.stores.map(({ url }) => url),
    probing.signal,
  );
  const formed = load.run(etcds, loading.signal);
  const planned = await disturb(site, load, options);
  loading.abort();
  await Promise.race([formed, pause(WAIT_TIMEOUT_MS)]);
  probing.abort();
  const outages = [...(await measured), ...planned];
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
    print(
      `${kind}: ${group.length} clusters; members: ${[...outcomes].map(([type, all]) => `${all.length} ${type}`).join(", ")}`,
    );
  }
  print(`domains: ${tokens.filter(({ domain }) => domain !== undefined).length}`);
  print(`/new: ${[...statuses].map(([status, count]) => `${count} with status ${status}`).join(", ")}`);
  for (const { from, to } of outages) print(`outage from ${formatSeconds(from)} to ${formatSeconds(to)}`);
}

async function main(options: RunOptions): Promise<number> {
  if (etcd35.type === "missing") throw new Error(etcd35.reason);
  const lab = new Lab();
  let history: History | undefined;
  process.on("exit", (code) => {
    if (code === 0) return;
    lab.saveOutputs(options.logs);
    writeFileSync(
      join(options.logs, "history.json"),
      JSON.stringify({ startedAt: performance.timeOrigin, ...history }),
    );
    print(`logs and history: ${options.logs}`);
  });
  const load = new Load(lab, new Random(options.seed));
  history = await record(await openSite(lab, etcd35.value, options.certificate), load, options);
  summarize(history, load);
  const violations = checkHistory(history);
  for (const { check, token } of violations.slice(0, VIOLATIONS_SHOWN)) {
    print(`violated: ${check}`);
    if (token === undefined) continue;
    print(`  ${token.protocol}, ${token.url}`);
    for (const { outcome } of token.members)
      if (outcome.type === "failed") print(`  ${formatSeconds(outcome.at)}: ${outcome.message}`);
  }
  // Only the first violations are shown in full, so list every check that has failed.
  for (const [check, all] of Map.groupBy(violations, (violation) => violation.check))
    print(`${all.length} violations of: ${check}`);
  print(`${violations.length} violations`);
  return violations.length === 0 && history.tokens.length > 0 ? 0 : 1;
}

if (process.pid !== 1)
  throw new Error("this program changes the network; use `npm run soak -- --of registry`");
// Process 1 ignores a signal unless it has a handler.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
process.exit(await main(JSON.parse(process.argv[2] ?? "") as RunOptions));
