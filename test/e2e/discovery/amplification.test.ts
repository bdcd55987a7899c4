/**
 * A sample of test/rigs/attacks/amplification: at a public service, a small request must not buy memory or writes in
 * proportion to a token's size. It asserts counts and bytes. `npm run attacks` has all combinations, and their CPU time.
 */
import { expect, test } from "vitest";
import { PUBLIC_WAITERS_PER_TOKEN_MAX } from "#discovery/config/limits.ts";
import {
  Combinations,
  HEAP_BYTES_MAX,
  TOKEN_FLOODS,
  WRITTEN_BYTES_MAX,
} from "#test/rigs/attacks/amplification/combinations.ts";
import { Site } from "#test/rigs/attacks/amplification/site.ts";
import { WAITERS } from "#test/rigs/attacks/amplification/waiters.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

const SAMPLED = ["tcp SRV", "udp A", "http GET /TOKEN?status", "http GET /TOKEN?signed"];

test.for(["sqlite", "etcd"] as const)(
  "%s: queued requests for grown tokens keep no copy of them",
  async (store, context) => {
    const [lab] = openLab(context, etcd35);
    const combinations = await Combinations.grow(await Site.open(lab, { store }), "a report with long lists");
    expect(combinations.sentBytes).toBeGreaterThan(16_000);
    const floods = new Map(TOKEN_FLOODS);
    for (const name of SAMPLED) {
      const flood = floods.get(name);
      expect({ name, bytes: flood && (await combinations.measureHeapGrowth(flood)) }).toSatisfy(
        ({ bytes }: { bytes: number }) => bytes < HEAP_BYTES_MAX,
      );
    }
  },
);

test.for(["sqlite", "etcd"] as const)(
  "%s: a grown token takes few waiters, and one network's writes to it level off",
  async (store, context) => {
    const [lab] = openLab(context, etcd35);
    const site = await Site.open(lab, { store });
    const combinations = await Combinations.grow(site, "a waiting token with long texts");
    for (const kind of Object.keys(WAITERS) as (keyof typeof WAITERS)[]) {
      const count = await combinations.withWaiters(kind, (attached) => Promise.resolve(attached));
      expect(count).toBeGreaterThan(100);
      // The attacker may not have noticed yet that the last waiters have pushed out earlier ones.
      expect(count).toBeLessThan(2 * PUBLIC_WAITERS_PER_TOKEN_MAX);
    }
    context.skip(site.readWrittenBytes() === 0, "the kernel does not count the writes to this file system");
    const written = await combinations.measureWrites();
    expect(written).toBeGreaterThan(1_000_000);
    expect(written).toBeLessThan(WRITTEN_BYTES_MAX);
  },
);
