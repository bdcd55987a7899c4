/**
 * `node scripts/differential.ts --api v3 --seed 7 --requests 5000`: sends the same generated requests to a real etcd and
 * another server, and exits with 1 if a response differs. The reference is etcd 3.4 for v2
 * (test/e2e/node/v2/differential) and etcd 3.5 for v3 (test/e2e/node/v3/differential).
 */

import { UsageError } from "#lib/errors.ts";
import { integer, text } from "#lib/flags/flags.ts";
import { ETCD_35, QUORATE } from "#test/e2e/node/v2/differential/known.ts";
import { DifferenceError, type KnownDifference } from "#test/e2e/node/v2/differential/lockstep.ts";
import { type RunOptions, runDifferential } from "#test/e2e/node/v2/differential/run.ts";
import { startServer } from "#test/e2e/node/v2/differential/servers.ts";
import {
  runGenerated,
  shrink,
  DifferenceError as V3DifferenceError,
} from "#test/e2e/node/v3/differential/run.ts";
import { openPair } from "#test/e2e/node/v3/differential/servers.ts";
import { type EtcdBinaries, etcd34, etcd35, type Found, quorateNode } from "#test/support/lab/binaries.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { runScript, type ScriptValues } from "./run-main.ts";

const SUBJECTS: Readonly<
  Record<string, readonly [binaries: Found<EtcdBinaries>, known: readonly KnownDifference[]]>
> = {
  quorate: [quorateNode, QUORATE],
  "3.4": [etcd34, []],
  "3.5": [etcd35, ETCD_35],
};

const FLAGS = {
  "What to compare": {
    api: text("Of which API", "v2", "v2 | v3"),
    against: text("The server under test", "quorate", Object.keys(SUBJECTS).join(" | ")),
    seed: integer("The first seed", 1, 0, Number.MAX_SAFE_INTEGER),
    seeds: integer("How many seeds", 1, 1, 1_000_000),
    requests: integer("Requests to generate of each seed", 3000, 1, 1_000_000),
  },
} as const;

async function main(values: ScriptValues<typeof FLAGS>): Promise<number> {
  const { api, against, seed, seeds, requests } = values;
  const subject = SUBJECTS[against];
  if (subject === undefined)
    throw new UsageError(`--against ${against} is not one of ${Object.keys(SUBJECTS).join(", ")}`);
  if (api !== "v2" && api !== "v3") throw new UsageError(`--api ${api} is neither v2 nor v3`);
  const [binaries, known] = subject;
  const reference = api === "v2" ? etcd34 : etcd35;
  if (reference.type === "missing") throw new UsageError(reference.reason);
  if (binaries.type === "missing") throw new UsageError(binaries.reason);
  const kinds = [reference.value, binaries.value] as const;
  for (let at = seed; at < seed + seeds; at++) {
    const failure = await (api === "v2"
      ? runV2(kinds, { seed: at, requests, known })
      : runV3(kinds, { seed: at, requests }));
    if (failure === undefined) continue;
    const flags = `--api ${api} --against ${against} --seed ${at} --requests ${requests}`;
    process.stdout.write(`${failure}\nreplay: node scripts/differential.ts ${flags}\n`);
    return 1;
  }
  return 0;
}

/** Returns the first difference, if there is one. */
async function runV2(
  [reference, subject]: readonly [EtcdBinaries, EtcdBinaries],
  options: RunOptions,
): Promise<string | undefined> {
  const lab = new Lab();
  try {
    const servers = [await startServer(lab, reference), await startServer(lab, subject)] as const;
    const { compared, met } = await runDifferential(servers, options);
    const meant = [...met].map((why) => `  meant: ${why}\n`).join("");
    process.stdout.write(`seed ${options.seed}: ${compared} answers are equal\n${meant}`);
    return undefined;
  } catch (error) {
    if (error instanceof DifferenceError) return error.message;
    throw error;
  } finally {
    await lab.close();
  }
}

/** Returns the first difference, if there is one, with a minimised list of requests that reproduces it. */
async function runV3(
  kinds: readonly [EtcdBinaries, EtcdBinaries],
  options: { readonly seed: number; readonly requests: number },
): Promise<string | undefined> {
  const lab = new Lab();
  try {
    const compared = await runGenerated(await openPair(lab, kinds, options.seed), options);
    process.stdout.write(`seed ${options.seed}: ${compared} answers are equal\n`);
    return undefined;
  } catch (error) {
    if (!(error instanceof V3DifferenceError)) throw error;
    return (await shrink(error, () => openPair(lab, kinds, options.seed))).message;
  } finally {
    await lab.close();
  }
}

await runScript({ name: "differential", flags: FLAGS }, main);
