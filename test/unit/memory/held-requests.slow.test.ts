/**
 * Whatever outlives its request keeps only the few values that it needs. To see the measurements, run this file with
 * `--silent=false`.
 */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Lab } from "#test/support/lab/lab.ts";
import { computeMedian } from "#test/support/lab/rig/measure.ts";
import { HoldingClient } from "./client.ts";
import { PROGRAMS } from "./kinds.ts";
import type { Server } from "./servers.ts";

/** The first requests load code and fill caches, so they are not measured. */
const WARM_UP_REQUESTS = 5;
/** The median of the batches counts, because a server also loads and frees things for reasons of its own. */
const BATCHES = 3;
const BATCH_REQUESTS = 10;
/** An agent needs a service, a token and a member, which all start from the sources. */
const START_TIMEOUT_MS = 180_000;

describe.for(PROGRAMS)("the $program", ({ program, start, kinds }) => {
  let lab: Lab;
  let server: Server;
  beforeAll(async () => {
    lab = new Lab();
    server = await start(lab);
  }, START_TIMEOUT_MS);
  afterAll(() => lab.close());

  test.for(kinds)("keeps no more of a request than its $name needs", async (kind) => {
    const client = new HoldingClient(server);
    let n = 0;
    for (const [name, shape] of Object.entries(await kind.prepare(client))) {
      const { hold, chargedBytes = 0 } = typeof shape === "function" ? { hold: shape } : shape;
      const sendAndMeasure = async (requests: number): Promise<number> => {
        for (let left = requests; left > 0; left--) await hold(n++);
        await client.settle();
        return server.measureBytes();
      };
      let lastBytes = await sendAndMeasure(WARM_UP_REQUESTS);
      const sentBefore = client.sentBytes;
      const growths: number[] = [];
      while (growths.length < BATCHES) {
        const bytes = await sendAndMeasure(BATCH_REQUESTS);
        growths.push(bytes - lastBytes);
        lastBytes = bytes;
      }
      const keptBytes = Math.round(computeMedian(growths) / BATCH_REQUESTS);
      const sentBytes = Math.round((client.sentBytes - sentBefore) / (BATCHES * BATCH_REQUESTS));
      console.log(`| ${program} | ${kind.name} | ${name} | ${sentBytes} sent | ${keptBytes} kept |`);
      expect(client.countClosed(), `${name}: closed by the server`).toBe(0);
      expect.soft(keptBytes, `${name}: bytes kept`).toBeLessThan(kind.keptBytesMax + chargedBytes);
    }
  });
});
