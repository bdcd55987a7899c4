/** Idempotency keys across restarts and front ends, and after their token has expired or been deleted. */
import { expect, onTestFinished, test } from "vitest";
import type { Registry } from "#discovery/registry/registry.ts";
import { estimateStoredBytes } from "#discovery/rules/footprint.ts";
import { deriveIdempotency } from "#discovery/rules/idempotency.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry, STORE } from "#test/support/test-store.ts";
import { awaitRejection, HOUR_MS, listMembers, NOW } from "../support/make.ts";

const KEY = "5d1c9e07b3a84f62c07e91ab48d3f625";
const PLAIN = { size: 3 };
const REQUEST = { ...PLAIN, ...deriveIdempotency(KEY, PLAIN).hashes };
const LISTED = { size: 2, members: listMembers(1, 2) };
const { hashes, token: DERIVED } = deriveIdempotency(KEY, LISTED);

function setUp() {
  const folder = createTemporaryFolder();
  const clock = { now: NOW };
  const now = (): number => clock.now;
  const registries: Registry[] = [];
  const open = async (gcIntervalMs = 0) => {
    const registry = await openTestRegistry(folder);
    registries.push(registry);
    const discovery = await createDiscovery({
      registry,
      now,
      monotonicNow: now,
      tokenTtlMs: HOUR_MS,
      gcIntervalMs,
    });
    onTestFinished(() => discovery.close());
    return discovery;
  };
  return { open, clock, registries };
}

test("the hashes of an idempotency key never change, because stored tokens depend on them", () => {
  expect(deriveIdempotency(KEY, PLAIN, "team")).toEqual({
    hashes: { idempotencyHash: "3157037a003f75eb0d5b9c366d3fbb5d", parametersHash: "b89ba1c9c7d76bd1" },
    ownerKey: "ea1a19889797769aa4b2fd5635362cb917f46dd48eed0cc7",
  });
});

test("the DNS token of an idempotency key never changes, because running clusters depend on its domain", () => {
  expect(deriveIdempotency(KEY, LISTED, "team").token).toBe("263b55d6f78196211cddc2ef6c26e228");
});

test("an idempotency key finds its token, and later its tombstone, after a restart", async () => {
  const { open } = setUp();
  const first = await open();
  const { cluster } = await first.createOnce(REQUEST);
  await first.close();
  const second = await open();
  expect(await second.createOnce(REQUEST)).toEqual({ cluster, created: false });
  await second.deleteToken(cluster.token);
  await second.close();
  expect((await awaitRejection((await open()).createOnce(REQUEST))).code).toBe("idempotency_key_spent");
});

test("an idempotency key whose tombstone was dropped creates a token with another URL", async () => {
  const { open, clock, registries } = setUp();
  const discovery = await open(10);
  const { cluster } = await discovery.createOnce(REQUEST);
  clock.now += 2 * HOUR_MS;
  const findToken = () => registries[0]?.findTokenByIdempotencyHash(REQUEST.idempotencyHash ?? "");
  await expect.poll(findToken, { interval: 5 }).toBeUndefined();
  const again = await discovery.createOnce(REQUEST);
  expect(again.created).toBe(true);
  expect(again.cluster.token).not.toBe(cluster.token);
});

if (STORE === "etcd")
  test("front ends that race with one idempotency key create one token", async () => {
    const { open } = setUp();
    const frontEnds = [await open(), await open(), await open()];
    const results = await Promise.all([...frontEnds, ...frontEnds].map((each) => each.createOnce(REQUEST)));
    expect(new Set(results.map(({ cluster }) => cluster.token)).size).toBe(1);
    expect(results.filter(({ created }) => created)).toHaveLength(1);
  });

test("requests that race with one key and different lists all get the same DNS token", async () => {
  const { open } = setUp();
  const frontEnds = STORE === "etcd" ? [await open(), await open(), await open()] : [await open()];
  for (let round = 0; round < 4; round++) {
    const create = (discovery: Discovery, n: number) => {
      const request = { size: 1, members: listMembers(n) };
      const { hashes: own, token } = deriveIdempotency(`${KEY}${round}`, request);
      return discovery.createOnce({ ...request, ...own }, token);
    };
    const results = await Promise.all(frontEnds.flatMap((each) => [1, 2, 3, 4].map((n) => create(each, n))));
    const [created, ...others] = results.filter((result) => result.created);
    expect(others).toEqual([]);
    for (const { cluster } of results) expect(cluster).toEqual(created?.cluster);
  }
});

test.for([
  ["has been swept", 10],
  ["is still stored", 0],
] as const)(
  "a deleted DNS token can be created again once its tombstone has ended and %s",
  async ([, gcIntervalMs]) => {
    const { open, clock, registries } = setUp();
    const discovery = await open(gcIntervalMs);
    const create = () => discovery.createOnce({ ...LISTED, ...hashes }, DERIVED);
    const findToken = () => registries[0]?.findTokenByIdempotencyHash(hashes.idempotencyHash ?? "");
    await discovery.deleteToken((await create()).cluster.token);
    expect((await awaitRejection(create())).code).toBe("idempotency_key_spent");
    clock.now += 2 * HOUR_MS;
    await expect.poll(findToken, { interval: 5 }).toBe(gcIntervalMs > 0 ? undefined : DERIVED);
    expect(await create()).toMatchObject({ cluster: { token: DERIVED }, created: true });
    expect(await findToken()).toBe(DERIVED);
  },
);

test("a token's size includes the hashes of its idempotency key", async () => {
  const discovery = await setUp().open();
  const plain = await discovery.create(PLAIN);
  const { cluster } = await discovery.createOnce(REQUEST);
  const entry = `/quorate/idempotency/${cluster.idempotencyHash}${cluster.token}`;
  const added = JSON.stringify(cluster).length - JSON.stringify(plain).length + entry.length;
  expect(estimateStoredBytes(cluster) - estimateStoredBytes(plain)).toBeGreaterThanOrEqual(added);
});
