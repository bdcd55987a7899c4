/**
 * Sends generated v2 requests to etcd 3.4 and another server in lockstep, and compares the responses byte by byte. The
 * comparison is tested first: the differences of etcd 3.5 must be found. `node scripts/differential.ts --against 3.4`
 * compares two etcd 3.4.
 */
import { expect, test } from "vitest";
import { type EtcdBinaries, etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { ETCD_35, QUORATE } from "./known.ts";
import { DifferenceError, type KnownDifference } from "./lockstep.ts";
import { type RunResult, runDifferential } from "./run.ts";
import { startServer } from "./servers.ts";

const SEED = 1;

async function compare(
  lab: Lab,
  [reference, subject]: readonly [EtcdBinaries, EtcdBinaries],
  requests: number,
  known: readonly KnownDifference[],
): Promise<RunResult> {
  const servers = await Promise.all([startServer(lab, reference), startServer(lab, subject)]);
  return runDifferential(servers, { seed: SEED, requests, known });
}

test("the v2 differential test detects a known difference of etcd 3.5", async (context) => {
  const [lab, etcds] = openLab(context, requireBoth(etcd34, etcd35));
  const failure = await compare(lab, etcds, 3000, ETCD_35).catch((error: unknown) => error);
  // etcd 3.5 has a regression that prevents updating a directory.
  expect(failure).toBeInstanceOf(DifferenceError);
  expect(failure).toMatchObject({ difference: { field: "status", actual: "500 Internal Server Error" } });
});

test("a quorate node responds to generated v2 requests as etcd 3.4 does", async (context) => {
  const [lab, servers] = openLab(context, requireBoth(etcd34, quorateNode));
  const { compared, met } = await compare(lab, servers, 3000, QUORATE);
  expect(compared).toBeGreaterThan(4000);
  // A difference that no longer exists must be removed from the list.
  expect(QUORATE.map(({ why }) => why).filter((why) => !met.has(why))).toEqual([]);
});
