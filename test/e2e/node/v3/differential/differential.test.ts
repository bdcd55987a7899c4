/**
 * Sends generated v3 requests to etcd 3.5 and another server in lockstep. It compares responses, revisions, errors,
 * watches and the hash of the history. The comparison itself is tested first.
 * `node scripts/differential.ts --api v3 --against 3.5` compares two etcd 3.5.
 */
import { describe, expect, test } from "vitest";
import {
  etcd35,
  etcd36,
  etcd37,
  pinQuorateTo,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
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
      ask: buildCall("put", { key: Buffer.from("a"), value: Buffer.from("planted") }),
    };
  }).catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(DifferenceError);
});

describe.for([
  ["3.5", etcd35, quorateNode, selectRows([1], [2, 3])],
  ["3.6", etcd36, pinQuorateTo("3.6"), selectRows([2], [1, 3])],
  ["3.7", etcd37, pinQuorateTo("3.7"), selectRows([3], [1, 2])],
] as const)("quorate responds to generated v3 requests as etcd %s does", ([minor, etcd, node, seeds]) => {
  test.for(seeds)("with seed %i", async (seed, context) => {
    const [lab, kinds] = openLab(context, requireBoth(etcd, node));
    const pair = await openPair(lab, kinds, seed);
    // etcd 3.7 omits the lease from a response with only keys.
    const options = { seed, requests: 800, hasKeysOnly: minor !== "3.7" };
    expect(await runGenerated(pair, options)).toBeGreaterThan(700);
  });
});
