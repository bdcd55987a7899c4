import { expect, onTestFinished, test } from "vitest";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import { parseMeta } from "#discovery/registry/etcd/meta.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { prefixSpan } from "#etcd-api/client/keyspace.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { Deployment, type FrontEnd, LAYOUT } from "#test/sim/registry/deployment.ts";
import type { CallPlan, Machine } from "#test/sim/registry/machine.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import { ETCD } from "../discovery/support/crashable-store.ts";
import { listClusters, newCompleteCluster, TOKEN } from "../discovery/support/make.ts";
import { getOldToken, oldEntry } from "./support/old-registry.ts";

/** More than one transaction and one page can hold. */
const COUNT = 230;
const TOKENS = Array.from({ length: COUNT }, (_, n) => getOldToken(n)).toSorted();
const NO_SPACE: CallPlan = {
  arrivesMs: "never",
  failsMs: 1,
  error: new EtcdError("rejected", RPC_ERRORS.noSpace),
};

class Site extends Deployment {
  /** @param format Undefined if the registry has no `meta`, which the first versions only wrote once a value had changed. */
  constructor(format: number | undefined, oldCount = COUNT) {
    super();
    onTestFinished(() => this.stop());
    if (format !== undefined) this.put("meta", JSON.stringify({ format, indexFloor: 70, serialBase: 500 }));
    for (let n = 0; n < oldCount; n++) this.put(...oldEntry(n));
    this.put("updated", "[]");
  }

  get meta() {
    return parseMeta(this.etcd.range({ key: LAYOUT.meta }).pairs[0]);
  }

  put(key: string, value: string): void {
    this.etcd.write({ type: "put", key: LAYOUT.prefix + key, value });
  }

  putCurrentToken(mark = {}): void {
    const cluster = newCompleteCluster(1);
    const state = { ...cluster, members: cluster.members.map((it) => Object.assign({}, it, mark)) };
    const value = JSON.stringify({ format: 2, index: 3, writes: [], state });
    this.etcd.write({ type: "put", key: LAYOUT.tokenKey(TOKEN), value });
  }

  async listTokens({ registry }: FrontEnd): Promise<string[]> {
    return (await this.time.run(listClusters(registry))).map(({ token }) => token).toSorted();
  }
}

/** Gives the writes after the first `count` this plan. */
function failWrites(count: number, plan: CallPlan): (machine: Machine) => void {
  let writes = 0;
  return (machine) => {
    machine.plan = (txn) => (listWrites(txn).length > 0 && ++writes > count ? plan : {});
  };
}

test.for([undefined, 1, 2])(
  "front ends that start together convert the old entries of a registry whose meta has format %s",
  async (format) => {
    const site = new Site(format);
    const slow = (machine: Machine) => void (machine.latencyMs = () => 3);
    const frontEnds = await site.time.run(Promise.all([site.start(), site.start(slow)]));
    for (const frontEnd of frontEnds) expect(await site.listTokens(frontEnd)).toEqual(TOKENS);
    expect(site.etcd.range(LAYOUT.tokens).count).toBe(COUNT);
    expect(site.meta).toMatchObject({ format: 3, isConverted: true, indexFloor: format ? 70 : 1 });
    expect(frontEnds[0].logged).toContain("converting the registry");
  },
);

test("older front ends get ten seconds to notice the new format before the first entry changes", async () => {
  const site = new Site(2);
  const times = new Map<string, number>();
  site.etcd.listeners.add(([event]) => {
    const step = event?.key === LAYOUT.meta ? `format ${site.meta.format}` : "entry";
    if (!times.has(step)) times.set(step, site.time.now);
  });
  await site.time.run(site.start());
  expect(Number(times.get("entry")) - Number(times.get("format 3"))).toBeGreaterThanOrEqual(10_000);
});

test.for([undefined, 1])(
  "front ends of format 1 can read the serials that clear their caches, if meta has format %s",
  async (format) => {
    const site = new Site(format, 1);
    const formats = new Set<number>();
    site.etcd.listeners.add(() => void formats.add(site.meta.format));
    await site.time.run(site.start());
    expect([...formats]).toEqual([1, 3]);
  },
);

test("whichever write of a conversion finds the store full, the next start finishes it", async () => {
  const finished: boolean[] = [];
  // The first twenty writes or so only raise the serial.
  for (let writes = 17; finished.at(-1) !== true; writes++) {
    const site = new Site(1);
    const outcome = await site.time.run(site.start(failWrites(writes, NO_SPACE))).then(() => "", String);
    finished.push(site.meta.isConverted === true);
    expect(finished.at(-1) === true || outcome.includes("out of space")).toBe(true);
    expect(await site.listTokens(await site.time.run(site.start()))).toEqual(TOKENS);
  }
  expect(finished.length).toBeGreaterThan(5);
});

test("a front end that loses the store at any write is not ready until it has converted every token", async () => {
  for (let writes = 18; writes < 26; writes++) {
    const site = new Site(1);
    const frontEnd = await site.time.run(site.start(failWrites(writes, { failsMs: 5 })));
    frontEnd.machine.plan = () => ({});
    const isReady = (): boolean => {
      try {
        frontEnd.registry.checkReady();
        return true;
      } catch {
        return false;
      }
    };
    while (!isReady() && site.time.now < 60_000) await site.time.pass(site.meta.format === 3 ? 250 : 1000);
    expect(await site.listTokens(frontEnd)).toEqual(TOKENS);
  }
});

test("a running front end converts a registry that was restored from an old backup", async () => {
  const site = new Site(2);
  const backup = site.etcd.revision;
  const frontEnd = await site.time.run(site.start());
  site.etcd.restore(backup);
  await site.time.pass(3000);
  expect(() => frontEnd.registry.checkReady()).toThrow("it is being upgraded");
  await site.time.pass(15_000);
  expect(await site.listTokens(frontEnd)).toEqual(TOKENS);
});

test("a registry without old entries keeps its format and its serial, and is served at once", async () => {
  const site = new Site(2, 0);
  site.putCurrentToken();
  const frontEnd = await site.time.run(site.start(), 500);
  expect(site.meta).toEqual({ format: 2, indexFloor: 70, serialBase: 500, isConverted: true });
  expect(frontEnd.logged).toEqual([]);
});

test("a registry without old entries is served although its store is full", async () => {
  const site = new Site(2, 0);
  site.putCurrentToken();
  const frontEnd = await site.time.run(site.start(failWrites(0, NO_SPACE)));
  expect(await site.listTokens(frontEnd)).toEqual([TOKEN]);
});

test("a token with a founder that is only reserved becomes permanent", async () => {
  const site = new Site(2, 0);
  site.putCurrentToken({ isReserved: true });
  const { registry } = await site.time.run(site.start());
  const { state } = await site.time.run(registry.read(TOKEN, "current"));
  expect(state).toEqual({ ...newCompleteCluster(1), isPermanent: true });
  expect(site.meta.format).toBe(3);
});

test("a damaged entry stays as it is, and the others are converted", async () => {
  const site = new Site(1);
  const [key, value] = oldEntry(COUNT);
  site.put(key, value.slice(0, -9));
  const frontEnd = await site.time.run(site.start());
  expect(await site.listTokens(frontEnd)).toEqual(TOKENS);
  expect(site.etcd.range({ key: LAYOUT.prefix + key }).pairs[0]?.value).toBe(value.slice(0, -9));
  expect(frontEnd.logged).toContain("kept a damaged token as it is");
});

test("a copy converts the tokens, and leaves its source to the old version", async () => {
  const { etcd } = new Site(1, 3);
  const before = etcd.range(prefixSpan(LAYOUT.prefix));
  const target = ETCD.create();
  await copyRegistry({
    isLive: false,
    openSource: () => ETCD.openSource(etcd),
    openTarget: () => ETCD.openTarget(target),
  });
  expect(etcd.range(prefixSpan(LAYOUT.prefix))).toEqual(before);
  const registry = await ETCD.open(target);
  expect(await listClusters(registry)).toMatchObject([0, 1, 2].map(() => ({ isTokenLabel: true })));
  await registry.close();
});
