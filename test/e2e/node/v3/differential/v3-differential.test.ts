/**
 * Sends generated v3 requests to etcd 3.5 and another server in lockstep. It compares responses, revisions, errors,
 * watches and the hash of the history. The comparison itself is tested first.
 * `node scripts/differential.ts --api v3 --against 3.5` compares two etcd 3.5.
 */
import { expect, test } from "vitest";
import {
  etcd35,
  etcd36,
  etcd37,
  pinQuorateTo,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { encodePutRequest, newPutRequest } from "#wire/proto/gen/rpc.ts";
import { buildCall } from "./rpcs.ts";
import { DifferenceError, runGenerated } from "./run.ts";
import { openPair } from "./servers.ts";

test("the v3 differential test detects a planted wrong value", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const pair = await openPair(lab, [etcd, etcd], 2);
  let puts = 0;
  const failure = await runGenerated(pair, { seed: 2, requests: 500 }, (step) => {
    if (step.type !== "ask" || step.ask.rpc !== "put" || ++puts !== 20) return step;
    return {
      ...step,
      ask: buildCall(
        "put",
        encodePutRequest,
        newPutRequest({ key: Buffer.from("a"), value: Buffer.from("planted") }),
      ),
    };
  }).catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(DifferenceError);
});

test.for([1, 2, 3])("quorate responds to v3 requests as etcd 3.5 does (seed %i)", async (seed, context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const pair = await openPair(lab, [etcd, node], seed);
  expect(await runGenerated(pair, { seed, requests: 800 })).toBeGreaterThan(700);
});

test.for([
  ["3.6", etcd36],
  ["3.7", etcd37],
] as const)("quorate responds to generated v3 requests as etcd %s does", async ([minor, found], context) => {
  const [lab, kinds] = openLab(context, requireBoth(found, pinQuorateTo(minor)));
  for (const seed of [1, 2, 3]) {
    const pair = await openPair(lab, kinds, seed);
    // etcd 3.7 omits the lease from a response with only keys.
    const options = { seed, requests: 800, hasKeysOnly: minor !== "3.7" };
    expect(await runGenerated(pair, options)).toBeGreaterThan(700);
    await pair.close();
  }
});
