/** The contract of `Registry`, which runs once for each store. */

import assert from "node:assert/strict";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Decide, ExpiredTokens, Registry } from "#discovery/registry/registry.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { createCluster, createCustomCluster } from "#discovery/rules/create-cluster.ts";
import { tokenToKey } from "#discovery/rules/dns/dns-label.ts";
import { type PublishedCluster, toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { type RegistrationPlan, registerMember } from "#discovery/rules/registration/register-member.ts";
import type { CreateRequest, RegisterRequest } from "#discovery/rules/requests.ts";
import { requireLive, requireOpen, toDeletionTombstone } from "#discovery/rules/token-state.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry, STORE, selectByStore } from "#test/support/test-store.ts";
import {
  awaitRejection,
  buildLongValue,
  getNodeUrl,
  HOUR_MS,
  listClusters,
  NOW,
  request,
  rules,
  TOKEN,
} from "../support/make.ts";

const CUSTOM = "discovery/a" as Token;
let minted = 0;

/** `peer` is a second front end. A registry that cannot be shared is its own peer. */
async function open(folder = createTemporaryFolder(), zoneSettings?: string) {
  const registry = await openTestRegistry(folder, {}, silentLogger, zoneSettings);
  const peer = STORE === "etcd" ? await openTestRegistry(folder, {}, silentLogger, zoneSettings) : registry;
  const opened = [...new Set([registry, peer])];
  const close = async (): Promise<void> => {
    for (const each of opened.splice(0)) await each.close();
  };
  onTestFinished(close);
  const restart = async (): Promise<Registry> => {
    await close();
    return (await open(folder)).registry;
  };
  return { registry, peer, restart };
}

async function mint(
  registry: Registry,
  wanted: Partial<CreateRequest> = {},
  now = NOW,
): Promise<TokenCluster> {
  const token = String(++minted).padStart(32, "0") as Token;
  const decide: Decide<TokenCluster> = (_state, nextIndex) => {
    const cluster = createCluster(rules(), token, { size: 3, ...wanted }, { now, nextIndex });
    return { result: cluster, states: [cluster], events: 1 };
  };
  return (await registry.update(token, decide, { isNew: true })).result;
}

function createCustom(registry: Registry, token = CUSTOM) {
  return registry.update(token, (_state, nextIndex) => {
    const cluster = createCustomCluster(rules(), token, { size: 3 }, undefined, { now: NOW, nextIndex });
    return { result: cluster, states: [cluster], events: 1 };
  });
}

function register(registry: Registry, token: Token, n: number, changes: Partial<RegisterRequest> = {}) {
  return registry.update(token, (state, nextIndex) => {
    const plan = registerMember(rules(), requireOpen(requireLive(state)), request(n, changes), {
      now: NOW,
      nextIndex,
    });
    return plan.created ? { result: plan, states: [plan.cluster], events: 1 } : { result: plan };
  });
}

function deleteToken(registry: Registry, token: Token) {
  return registry.update(token, (state) => {
    const tombstone = toDeletionTombstone(rules(), requireLive(state), NOW);
    return { result: tombstone, states: [tombstone], events: 1 };
  });
}

async function sweep<T>(
  registry: Registry,
  work: (tokens: ExpiredTokens) => Promise<T>,
): Promise<T | undefined> {
  let result: T | undefined;
  await registry.runHousekeeping(async (tokens) => void (result = await work(tokens)));
  return result;
}

async function readState(registry: Registry, token: Token): Promise<unknown> {
  return (await registry.read(token, "current")).state;
}

function range(length: number): number[] {
  return Array.from({ length }, (_, n) => n);
}

describe("reading the registry", () => {
  test("finds a new one ready and empty, even after a health check", async () => {
    const { registry } = await open();
    const { index } = registry;
    registry.checkReady();
    await registry.checkWritable();
    expect(await registry.read(TOKEN, "current")).toEqual({ state: undefined, index: 1 });
    expect([registry.index, registry.baseIndex, await registry.readSavedTime()]).toEqual([
      index,
      1,
      undefined,
    ]);
    expect(await listClusters(registry)).toEqual([]);
  });

  test("in current mode includes every acknowledged change, and the next event has a higher index", async () => {
    const { registry, peer } = await open();
    const { token } = await mint(registry, { size: 2 });
    for (const n of range(3)) {
      const before = await peer.read(token, "current");
      const { result, index } = await register(registry, token, n);
      expect(result.member.createdIndex).toBeGreaterThan(before.index);
      expect(await peer.read(token, "current")).toEqual({ state: result.cluster, index });
    }
  });

  test("after a restart returns the same tokens, counts, time and serial", async () => {
    const { registry, restart } = await open();
    const { token } = await mint(registry, {
      settings: { domain: "example.com", clientPort: 4001, srvName: "blue" },
    });
    await createCustom(registry);
    const tombstone = (await deleteToken(registry, CUSTOM)).result;
    const { result, index } = await register(registry, token, 1, {
      value: `é😀'"\\=${getNodeUrl(1)}`,
      connection: "c",
    });
    await registry.saveTime(NOW);
    const again = await restart();
    expect(await again.read(token, "watched")).toEqual({ state: result.cluster, index });
    expect(await readState(again, CUSTOM)).toEqual(tombstone);
    expect(await again.stats()).toMatchObject({ clusters: 1, members: 1 });
    expect([again.index, await again.readSavedTime(), await again.findDomainOwner("example.com")]).toEqual([
      registry.index,
      NOW,
      token,
    ]);
  });

  test("keeps similar and unusual names apart, in the full list and in the list of expired tokens", async () => {
    const { registry, peer } = await open();
    const tokens = ["a", "A", "a/b", "a0", "../meta", "é", "\uFEFFa", "😀", "%_", "a\0b"] as Token[];
    await Promise.all(tokens.map((token) => createCustom(registry, token)));
    for (const listed of [
      await listClusters(peer),
      await sweep(peer, (due) => due.listExpired(NOW + HOUR_MS, 50)),
    ])
      expect(listed?.map(({ token }) => token).toSorted()).toEqual(tokens.toSorted());
  });

  test("lists all clusters of one version, without tombstones", async () => {
    const { registry, peer } = await open(createTemporaryFolder(), "settings");
    await deleteToken(registry, (await mint(registry)).token);
    const made = await Promise.all(range(212).map(() => mint(registry)));
    const byKey = made.toSorted((a, b) => tokenToKey(a.token).localeCompare(tokenToKey(b.token)));
    const many = selectByStore({ sqlite: made, etcd: byKey });
    const [changed, deleted] = many.slice(-2) as [TokenCluster, TokenCluster];
    const seen: PublishedCluster[] = [];
    for await (const cluster of (await peer.readVersion(assert.ifError)).all())
      if (seen.push(cluster) === 1)
        await Promise.all([
          register(registry, changed.token, 1),
          deleteToken(registry, deleted.token),
          mint(registry),
        ]);
    const byToken = (a: PublishedCluster, b: PublishedCluster): number => a.token.localeCompare(b.token);
    expect(seen.toSorted(byToken)).toEqual(made.map(toPublishedCluster));
  });
});

describe("updating the registry", () => {
  test("concurrently keeps each caller's order, and never reuses a rank or an index", async () => {
    const { registry, peer } = await open();
    const { token, createdIndex } = await mint(registry);
    const ranks = await Promise.all(
      [registry, peer].map((each, side) =>
        Promise.all(range(10).map(async (n) => (await register(each, token, 10 * side + n)).result.rank)),
      ),
    );
    for (const own of ranks) expect(own).toEqual(own.toSorted((a, b) => a - b));
    expect(new Set(ranks.flat())).toEqual(new Set(range(20)));
    expect(await readState(peer, token)).toMatchObject({
      members: range(20).map((n) => ({ createdIndex: createdIndex + 1 + n })),
    });
  });

  test("uses no index for a rejected or repeated registration, and leaves other updates unaffected", async () => {
    const { registry } = await open();
    const { token, createdIndex } = await mint(registry);
    expect(
      await Promise.all([
        register(registry, token, 1),
        awaitRejection(register(registry, token, 2, { value: `m1=${getNodeUrl(2)}` })),
        register(registry, token, 1),
        register(registry, token, 3),
      ]),
    ).toMatchObject([
      { result: { rank: 0 } },
      { code: "name_taken" },
      { result: { created: false } },
      { result: { rank: 1 }, index: createdIndex + 2 },
    ]);
  });

  test("with megabytes of concurrent changes stores them all before settled() resolves", async () => {
    const { registry, peer } = await open();
    const clusters = await Promise.all(range(6).map(() => mint(registry, { size: 1 })));
    const updates = clusters.flatMap(({ token }) =>
      range(25).map((n) => register(registry, token, n, { value: buildLongValue(n) })),
    );
    await registry.settled();
    expect((await listClusters(peer)).map(({ members }) => members.length)).toEqual(clusters.map(() => 25));
    await Promise.all(updates);
  });

  test("notifies listeners once and in order, with a growing serial that all front ends share", async () => {
    const { registry, peer } = await open();
    const notified: unknown[] = [];
    const serials = [peer.index];
    peer.listeners.add(({ before, after }, index) => notified.push([before, after, index]));
    registry.listeners.add(() => serials.push(registry.index));
    const empty = await mint(registry);
    const { cluster } = (await register(registry, empty.token, 1)).result;
    await register(registry, empty.token, 1);
    await deleteToken(registry, empty.token);
    await expect
      .poll(() => notified)
      .toEqual([
        [undefined, empty, 2],
        [empty, cluster, 3],
        [cluster, undefined, 4],
      ]);
    expect(serials).toEqual([...new Set(serials)].toSorted((a, b) => a - b));
    expect(peer.index).toBe(serials[3]);
  });
});

describe("a domain", () => {
  test("goes to one of several concurrent claims, and is freed when its token is deleted", async () => {
    const { registry, peer } = await open();
    const domain = "example.com";
    const outcomes = await Promise.allSettled(
      [registry, peer, registry].map((each) => mint(each, { settings: { domain } })),
    );
    expect(outcomes.filter(({ status }) => status === "rejected")).toMatchObject(
      range(2).map(() => ({ reason: { code: "domain_taken" } })),
    );
    const owner = (await peer.findDomainOwner(domain)) ?? TOKEN;
    expect(await listClusters(peer)).toMatchObject([{ token: owner }]);
    await deleteToken(registry, owner);
    expect(await peer.findDomainOwner(domain)).toBeUndefined();
    expect((await mint(peer, { settings: { domain } })).token).toBe(await registry.findDomainOwner(domain));
  });

  test("is below another domain only at a label boundary", async () => {
    const { registry, peer } = await open();
    await mint(registry, { settings: { domain: "a.b-c.example.com" } });
    for (const above of ["com", "b-c.example.com"])
      expect([await peer.hasDomainBelow(above), await peer.findDomainOwner(above)]).toEqual([
        true,
        undefined,
      ]);
    for (const other of ["a.b-c.example.com", "b.example.com", "c.example.com"])
      expect(await peer.hasDomainBelow(other)).toBe(false);
  });
});

test.for([
  ["keeps running", new AbortController().signal, true],
  ["is stopping", AbortSignal.abort(), STORE !== "etcd"],
] as const)(
  "a v3 response is recorded as sent, except in etcd during shutdown (the front end %s)",
  async ([, stopping, answered]) => {
    const { registry, peer } = await open();
    const { token } = await mint(registry);
    const decide: Decide<RegistrationPlan> = (state, nextIndex) => {
      const v3 = request(1, { token, protocol: "v3" });
      const plan = registerMember(rules(), requireOpen(requireLive(state)), v3, { now: NOW, nextIndex });
      return { result: plan, states: [plan.cluster], events: 1, registered: plan.member };
    };
    await registry.update(token, decide, { stopping });
    await registry.settled();
    expect(await peer.read(token, "current")).toMatchObject({ state: { members: [{ answered }] } });
  },
);

describe("housekeeping", () => {
  test("lists clusters from the millisecond they expire, oldest first, unless they own a domain", async () => {
    const { registry } = await open();
    const young = await mint(registry, {}, NOW + 1);
    const old = await mint(registry);
    await mint(registry, { settings: { domain: "example.com" } });
    const expired = (ms: number, limit: number) =>
      sweep(registry, (due) => due.listExpired(NOW + HOUR_MS + ms, limit));
    expect([await expired(-1, 9), await expired(0, 9), await expired(1, 1), await expired(1, 9)]).toEqual([
      [],
      [old],
      [old],
      [old, young],
    ]);
  });

  test("removes due tombstones up to the limit, and keeps a token that was created again", async () => {
    const { registry, restart } = await open();
    const tokens = [CUSTOM, "b", "c", "d"] as Token[];
    for (const step of [createCustom, deleteToken])
      await Promise.all(tokens.map((token) => step(registry, token)));
    const { result } = await createCustom(registry);
    const forget = (ms: number) => sweep(registry, (due) => due.forget(NOW + HOUR_MS + ms, 2));
    expect([await forget(-1), await forget(0)]).toEqual([0, 2]);
    // A store may keep the replaced tombstone until now.
    expect(await forget(0)).toBeOneOf([1, 2]);
    const again = await restart();
    expect(await Promise.all(tokens.map((token) => readState(again, token)))).toEqual([
      result,
      undefined,
      undefined,
      undefined,
    ]);
  });

  test("removes a custom token's tombstone without letting its indexes be reused", async () => {
    const { registry, restart } = await open();
    await createCustom(registry);
    const { index } = await deleteToken(registry, CUSTOM);
    expect(await sweep(registry, (due) => due.forget(NOW + HOUR_MS, 1))).toBe(1);
    expect((await createCustom(await restart())).result.createdIndex).toBeGreaterThan(index);
  });

  test("runs on one front end at a time, and a failure does not block the next run", async () => {
    const { registry, peer } = await open();
    const other = () => sweep(peer, () => Promise.resolve("ran"));
    expect(await sweep(registry, other)).toBe(STORE === "etcd" ? undefined : "ran");
    await expect(sweep(registry, () => Promise.reject(new Error("broken")))).rejects.toThrow("broken");
    expect(await other()).toBe("ran");
  });
});
