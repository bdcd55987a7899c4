/** Two front ends over a simulated etcd, in situations that the seeded simulation does not reach or check. */

import { decode, encode } from "dns-packet";
import { describe, expect, onTestFinished, test } from "vitest";
import { Responder } from "#discovery/dns/responder.ts";
import { STALE_MS_MAX } from "#discovery/registry/etcd/etcd-registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getErrorCode } from "#lib/errors.ts";
import { Deployment, type FrontEnd, LAYOUT } from "#test/sim/registry/deployment.ts";
import type { CallPlan } from "#test/sim/registry/machine.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import {
  buildLongValue,
  HOUR_MS,
  listClusters,
  newCluster,
  request,
  TOKEN,
} from "#test/unit/discovery/support/make.ts";
import { getTokenDomain } from "#test/unit/discovery/support/token-label.ts";

const YEAR_MS = 365 * 24 * HOUR_MS;
const OUTAGE_LINES = [
  "the registry's etcd cluster is unreachable",
  "the registry's etcd cluster is reachable again",
];
const NO_CLOCK_LINE = "cannot read the time of the last run, so the clock is not checked";

/** Returns a test body that runs in simulated time. */
function inSimulatedTime(
  body: (a: FrontEnd, b: FrontEnd, site: Deployment) => Promise<void>,
): () => Promise<void> {
  return async () => {
    const site = new Deployment();
    onTestFinished(() => site.stop());
    const a = await site.time.run(site.start());
    const b = await site.time.run(site.start());
    await site.time.run(body(a, b, site), HOUR_MS);
  };
}

async function create({ discovery }: FrontEnd, size = 3): Promise<Token> {
  return (await discovery.create({ size })).token;
}

function join({ discovery }: FrontEnd, token: Token, n: number) {
  return discovery.register(request(n, { token, discoveryUrls: [] }));
}

/** Confirms the first member of a token. */
function confirm({ discovery }: FrontEnd, token: Token) {
  return discovery.confirm(token, request(1).id, 3);
}

function poll({ discovery, machine }: FrontEnd, token: Token) {
  return discovery.wait({
    token,
    id: undefined,
    waitIndex: 0,
    timeoutMs: HOUR_MS,
    signal: machine.lifetime.signal,
  });
}

function getOutcome(work: Promise<unknown>): Promise<string> {
  return work.then(() => "ok", getErrorCode);
}

function times<T>(length: number, work: (n: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, n) => work(n)));
}

function planWrites({ machine }: FrontEnd, plan: CallPlan): void {
  machine.plan = (txn) => (listWrites(txn).length > 0 ? plan : {});
}

/** Returns a function that counts the SRV records at a domain. */
function createSrvCounter({ discovery }: FrontEnd): (domain: string) => Promise<number | undefined> {
  const zones = {
    zones: ["d.test"],
    allowedDomains: ["example.com"],
    nameServers: [],
    nameServerAddresses: [],
  };
  const responder = new Responder({ tokens: discovery.tokens, clientPort: 2379, ...zones });
  return async (domain) => {
    const query = encode({
      type: "query",
      questions: [{ type: "SRV", name: `_etcd-server._tcp.${domain}` }],
    });
    return decode(Buffer.from((await responder.respond(query, "tcp")) ?? [])).answers?.length;
  };
}

async function listExpired({ registry }: FrontEnd, now: number): Promise<Token[] | "locked"> {
  let found: Token[] | "locked" = "locked";
  await registry.runHousekeeping(async (tokens) => {
    found = (await tokens.listExpired(now, 1)).map(({ token }) => token);
  });
  return found;
}

describe("batching for etcd", () => {
  test(
    "writes 250 new tokens in three transactions",
    inSimulatedTime(async (a, _b, { etcd }) => {
      const before = etcd.revision;
      await times(250, () => create(a));
      expect(etcd.revision - before).toBe(3);
    }),
  );

  test(
    "keeps large tokens within etcd's request limit",
    inSimulatedTime(async (a) => {
      const tokens = await times(8, () => create(a, 1));
      const fill = (token: Token) =>
        times(30, (n) =>
          getOutcome(
            a.discovery.register(request(n + 1, { token, value: buildLongValue(n), from: `10.1.${n}.1` })),
          ),
        );
      expect(new Set((await Promise.all(tokens.map(fill))).flat())).toEqual(new Set(["ok"]));
    }),
  );

  test(
    "accepts only one of two concurrent claims of a domain",
    inSimulatedTime(async ({ discovery }) => {
      const claim = () => getOutcome(discovery.create({ size: 1, settings: { domain: "example.com" } }));
      expect(await times(2, claim)).toEqual(["ok", "domain_taken"]);
    }),
  );

  test(
    "does not let a flood of DNS lookups delay a member's read",
    inSimulatedTime(async (a) => {
      const token = await create(a);
      let answered = 0;
      void times(1000, (n) => a.discovery.tokens.findByLabel(`random${n}`).then(() => answered++));
      await a.discovery.tokens.find(token);
      expect(answered).toBeLessThanOrEqual(100);
    }),
  );

  test(
    "does not let a flood of DNS lookups delay a long poll for a token that is not cached",
    inSimulatedTime(async (a) => {
      let answered = 0;
      void times(1000, (n) => a.discovery.tokens.findByLabel(`random${n}`).then(() => answered++));
      await a.discovery.tokens.find("discovery/unknown" as Token, "watched");
      expect(answered).toBeLessThanOrEqual(100);
    }),
  );
});

describe("when the etcd store fails,", () => {
  test(
    "complete tokens and DNS answers are served from the cache for a bounded time",
    inSimulatedTime(async (a, b, { time }) => {
      const { token } = await a.discovery.create({ size: 1, settings: { domain: "example.com" } });
      const incomplete = await create(a);
      await Promise.all([join(a, token, 1), join(a, incomplete, 1), time.sleep(100)]);
      await createSrvCounter(b)("example.com");
      const resolve = createSrvCounter(b);
      const reads = () =>
        Promise.all(
          [
            b.discovery.tokens.find(token),
            resolve(getTokenDomain(token, "d.test")),
            resolve("example.com"),
          ].map(getOutcome),
        );
      b.machine.cutUntil = Infinity;
      await time.sleep(STALE_MS_MAX - 10_000);
      expect(await reads()).toEqual(["ok", "ok", "ok"]);
      expect(await getOutcome(b.discovery.tokens.find(incomplete))).toBe("registry_unreachable");
      expect(await getOutcome(create(b))).toBe("registry_unreachable");
      expect(() => b.discovery.tokens.checkReady()).toThrow("does not respond");
      await time.sleep(20_000);
      expect(await reads()).toEqual(Array(3).fill("registry_unreachable"));
      b.machine.cutUntil = 0;
      await time.sleep(3000);
      expect(await resolve("example.com")).toBe(1);
      expect(b.logged).toEqual(OUTAGE_LINES);
    }),
  );

  test(
    "a front end still starts, and a registration waits for the store",
    inSimulatedTime(async (a, _b, site) => {
      const token = await create(a);
      const late = await site.start((machine) => (machine.cutUntil = site.time.now + 3000));
      expect(await join(late, token, 1)).toMatchObject({ created: true });
      expect(late.logged).toEqual([OUTAGE_LINES[0], NO_CLOCK_LINE, OUTAGE_LINES[1]]);
    }),
  );

  test(
    "an unknown outcome is reported within etcd's 5 s, and the member may retry until it is confirmed",
    inSimulatedTime(async (a, b, { time }) => {
      const token = await create(a, 1);
      planWrites(a, { failsMs: 3000 });
      expect(await Promise.race([getOutcome(join(a, token, 1)), time.sleep(4900)])).toBe(
        "registry_uncertain",
      );
      expect(await join(b, token, 1)).toMatchObject({ created: false, rank: 0 });
      await confirm(b, token);
      expect(await getOutcome(join(b, token, 1))).toBe("member_exists");
    }),
  );

  test.for([
    { settings: { domain: "example.com" } },
    { members: [{ name: "a", peerUrl: "http://10.0.0.1:2380" }] },
  ])("a permanent token with %j is deleted again if its creator never learned its URL", (creation) =>
    inSimulatedTime(async (a, b, { time }) => {
      planWrites(a, { failsMs: 3000 });
      expect(await getOutcome(a.discovery.create({ size: 1, ...creation }))).toBe("registry_uncertain");
      expect(await listClusters(b.discovery)).toHaveLength(1);
      planWrites(a, {});
      await time.sleep(60_000);
      expect(await listClusters(b.discovery)).toEqual([]);
    })(),
  );

  test(
    "a front end with an outdated cache confirms a founder that has registered again elsewhere",
    inSimulatedTime(async (a, b) => {
      const token = await create(a, 2);
      await join(a, token, 1);
      await confirm(b, token);
      b.machine.failWatch("silent");
      await join(a, token, 1);
      await confirm(b, token);
      await join(a, token, 2);
      expect(await getOutcome(join(a, token, 1))).toBe("member_exists");
    }),
  );

  test(
    "the write that fills the store is acknowledged, and reads continue",
    inSimulatedTime(async (a) => {
      const token = await create(a);
      const full = { failsMs: 5, error: new EtcdError("unknown", RPC_ERRORS.noSpace) };
      planWrites(a, full);
      expect(await join(a, token, 1)).toMatchObject({ created: true });
      planWrites(a, { ...full, arrivesMs: "never" });
      expect(await getOutcome(join(a, token, 2))).toBe("registry_full");
      expect(await getOutcome(a.discovery.checkWritable())).toBe("registry_full");
      expect(() => a.discovery.tokens.checkReady()).not.toThrow();
    }),
  );

  test(
    "long polls are answered even if no watch delivers anything",
    inSimulatedTime(async (a, b, { time }) => {
      const token = await create(a);
      const watch = b.machine.watch.bind(b.machine);
      b.machine.watch = (_span, revision, signal) => watch({ key: "other" }, revision, signal);
      b.machine.failWatch("silent");
      const waiting = poll(b, token);
      await time.sleep(100);
      await join(a, token, 1);
      expect(await waiting).toMatchObject({ type: "event" });
    }),
  );

  test(
    "a restore drops the caches, ends long polls as stale and raises the serial",
    inSimulatedTime(async (a, b, { time, etcd }) => {
      const complete = await create(a, 1);
      const incomplete = await create(a);
      const backup = etcd.revision;
      await Promise.all([join(a, complete, 1), join(a, incomplete, 1)]);
      await Promise.all([confirm(a, complete), time.sleep(100)]);
      const resolve = createSrvCounter(b);
      const waiting = poll(b, incomplete);
      const serial = b.discovery.tokens.index;
      expect(await resolve(getTokenDomain(complete, "d.test"))).toBe(1);
      await time.sleep(100);
      // This front end sleeps until the revision has passed the old one, so only the other one notices the restore.
      b.machine.pausedUntil = time.now + 3000;
      etcd.restore(backup);
      for (let n = 0; n < 10; n++) await create(a);
      expect(await waiting).toEqual({ type: "stale" });
      await time.sleep(3000);
      expect(await resolve(getTokenDomain(complete, "d.test"))).toBe(0);
      expect(b.discovery.tokens.index).toBeGreaterThan(serial + 10);
      expect(a.discovery.tokens.index).toBe(b.discovery.tokens.index);
    }),
  );

  test(
    "a restore is detected even after other clients have raised the revision again",
    inSimulatedTime(async (a, _b, { time, etcd }) => {
      const token = await create(a, 1);
      const backup = etcd.revision;
      const resolve = createSrvCounter(a);
      await Promise.all([join(a, token, 1), time.sleep(100)]);
      expect(await resolve(getTokenDomain(token, "d.test"))).toBe(1);
      const serial = a.discovery.tokens.index;
      etcd.restore(backup);
      for (let n = 0; n < 20; n++) etcd.write({ type: "put", key: "/other", value: "" });
      await time.sleep(4000);
      expect(await resolve(getTokenDomain(token, "d.test"))).toBe(0);
      expect(a.discovery.tokens.index).toBeGreaterThan(serial);
    }),
  );

  test(
    "a second error is logged if the store comes back unusable",
    inSimulatedTime(async (_a, _b, site) => {
      site.etcd.write({ type: "put", key: LAYOUT.meta, value: "foreign" });
      const late = await site.start((machine) => (machine.cutUntil = site.time.now + 3000));
      await site.time.sleep(10_000);
      expect(late.logged).toEqual([OUTAGE_LINES[0], NO_CLOCK_LINE, OUTAGE_LINES[0]]);
    }),
  );
});

describe("in the etcd store,", () => {
  test(
    "fields written by a newer version survive a change",
    inSimulatedTime(async (a, b, { etcd, time }) => {
      const { token } = await a.discovery.create({ size: 3, settings: { label: "blue" } });
      await Promise.all([join(a, token, 1), time.sleep(100)]);
      const key = LAYOUT.tokenKey(token);
      const stored = () => etcd.range({ key }).pairs[0]?.value ?? "";
      etcd.write({ type: "put", key, value: stored().replaceAll("{", '{"future":1,') });
      await join(b, token, 2);
      expect(stored().match(/future/g)).toHaveLength(4);
    }),
  );

  test(
    "a damaged or deleted value affects only its token",
    inSimulatedTime(async (a, _b, { etcd, time }) => {
      const damaged = await create(a);
      const deleted = await create(a);
      const intact = await create(a);
      etcd.write(
        { type: "put", key: LAYOUT.tokenKey(damaged), value: "{" },
        { type: "delete", key: LAYOUT.tokenKey(deleted) },
      );
      expect(await getOutcome(join(a, damaged, 1))).toBe("record_damaged");
      expect(await listClusters(a.discovery)).toMatchObject([{ token: intact }]);
      await time.sleep(200_000);
      expect(await listExpired(a, YEAR_MS)).toEqual([intact]);
      await time.sleep(2000);
      expect(await a.discovery.tokens.stats()).toMatchObject({ clusters: 1 });
    }),
  );

  test(
    "a newer format stops new and running front ends",
    inSimulatedTime(async (a, _b, site) => {
      site.etcd.write({ type: "put", key: LAYOUT.meta, value: '{"format":4}' });
      expect(await getOutcome(site.start())).toBe("registry_newer");
      await site.time.sleep(2000);
      expect(await getOutcome(create(a))).toBe("registry_newer");
    }),
  );
});

describe("in housekeeping,", () => {
  test(
    "only one front end holds the lock at a time",
    inSimulatedTime(async (a, b) => {
      expect(await Promise.all([listExpired(a, 0), listExpired(b, 0)])).toEqual([[], "locked"]);
      expect(await listExpired(b, 0)).toEqual([]);
    }),
  );

  test(
    "a front end whose clock is ahead deletes nothing and warns",
    inSimulatedTime(async (a) => {
      await create(a);
      expect(await listExpired(a, YEAR_MS)).toEqual([]);
      await a.registry.saveTime(YEAR_MS);
      expect(a.logged).toEqual([expect.stringContaining("this clock is ahead")]);
    }),
  );

  test(
    "all front ends report the same counts of clusters and members",
    inSimulatedTime(async (a, b, { time }) => {
      await join(b, await create(a), 1);
      await a.discovery.deleteToken(await create(b));
      await time.sleep(3000);
      expect(await a.discovery.tokens.stats()).toMatchObject({ clusters: 1, members: 1 });
      expect(await b.discovery.tokens.stats()).toEqual(await a.discovery.tokens.stats());
    }),
  );
});

test(
  "an entry from before version 0.7 fails only its own token, and stays unchanged",
  inSimulatedTime(async (_a, _b, site) => {
    const { etcd, time } = site;
    const value = JSON.stringify({ format: 1, index: 3, writes: [], state: newCluster(3) });
    etcd.write({ type: "put", key: LAYOUT.tokenKey(TOKEN), value });
    const before = etcd.range(LAYOUT.tokens).pairs;
    const frontEnd = await site.start();
    await time.sleep(5000);
    expect(() => frontEnd.registry.checkReady()).not.toThrow();
    expect(await listClusters(frontEnd.registry)).toEqual([]);
    expect(await getOutcome(join(frontEnd, TOKEN, 1))).toBe("record_damaged");
    expect(etcd.range(LAYOUT.tokens).pairs).toEqual(before);
  }),
);
