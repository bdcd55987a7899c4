/** Eviction by several front ends that share one simulated etcd. */
import { expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { isCluster } from "#discovery/rules/token-state.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { must } from "#lib/assert.ts";
import { Deployment, type FrontEnd } from "#test/sim/registry/deployment.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { HOUR_MS } from "../support/make.ts";
import { report } from "../support/signed-messages.ts";

/** Starts two front ends, and fills their registry with tokens that nobody has used for two hours. */
async function fill(kind: "open" | "signed" = "open") {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  let skippedMs = 0;
  const now = (): number => time.now + skippedMs;
  const start = () =>
    time.run(site.start(undefined, { storageBytesMax: 2 * 1024 * 1024, now, monotonicNow: now }));
  const a = await start();
  const b = await start();
  const keys: TokenKey[] = [];
  const sendReport = async ({ discovery }: FrontEnd, key: TokenKey, sequence: number, from = "10.0.0.1") =>
    discovery.accept(key.token as Token, {
      ...verifyMessage(key.token, await signFor(discovery, key, report(now(), sequence))),
      from,
      creator: () => ({ from }),
    });
  for (let network = 0; network < 16; network++) {
    const from = `198.51.${network}.1`;
    const create = (): Promise<unknown> => {
      if (kind === "open") return a.discovery.create({ size: 15, caller: { from } });
      const key = new TokenKey();
      keys.push(key);
      return sendReport(a, key, 1, from);
    };
    await time.run(Promise.allSettled(Array.from({ length: 8 }, create)));
  }
  await time.pass(1000);
  skippedMs = 2 * HOUR_MS;
  const listEvicted = async () =>
    (await time.run(b.registry.scan(undefined))).states.filter((it) => !isCluster(it));
  return { time, a, b, listEvicted, keys, sendReport };
}

const countEvictions = ({ discovery }: FrontEnd): number => discovery.evictor.evicted.tokens;

test("two front ends that evict at once free the shortage only once", async () => {
  const { time, a, b, listEvicted } = await fill();
  await time.run(Promise.all([a, b].map(({ discovery }) => discovery.evictor.evict())));
  expect(countEvictions(a)).toBeGreaterThan(0);
  expect(countEvictions(b)).toBe(0);
  expect(await listEvicted()).toHaveLength(countEvictions(a));
});

test("another front end finishes the eviction of one that dies half-way", async () => {
  const { time, a, b, listEvicted } = await fill();
  const update = a.registry.update.bind(a.registry);
  const stored: Promise<unknown>[] = [];
  const died = Promise.withResolvers<void>();
  a.registry.update = (token, decide) => {
    if (stored.length === 3) {
      void Promise.all(stored).then(() => died.resolve(a.machine.lifetime.abort()));
      return new Promise(() => undefined);
    }
    const updated = update(token, decide);
    stored.push(updated);
    return updated;
  };
  void a.discovery.evictor.evict();
  await time.run(died.promise);
  await time.run(b.discovery.evictor.evict());
  expect(await listEvicted()).toHaveLength(3);

  // The dead front end's lock expires.
  await time.pass(15_000);
  await time.run(b.discovery.evictor.evict());
  expect(countEvictions(b)).toBeGreaterThan(0);
  expect(await listEvicted()).toHaveLength(3 + countEvictions(b));
});

test("a report at another front end saves its token from an eviction that is already on its way", async () => {
  const { time, a, b, listEvicted, keys, sendReport } = await fill("signed");
  const update = a.registry.update.bind(a.registry);
  const reports: Promise<unknown>[] = [];
  a.machine.plan = (txn) => (listWrites(txn).length > 0 ? { arrivesMs: 500 } : {});
  a.registry.update = (token, decide) => {
    const key = must(
      keys.find((each) => each.token === token),
      () => "the token is unknown",
    );
    reports.push(time.sleep(100).then(() => sendReport(b, key, 2)));
    return update(token, decide);
  };
  await time.run(a.discovery.evictor.evict());
  expect(await time.run(Promise.all(reports))).not.toHaveLength(0);
  expect(await listEvicted()).toEqual([]);
});
