/** The service with a real store: durability, the order of notifications and disk failures. */

import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterChange } from "#discovery/registry/change-listeners.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { tokenToKey } from "#discovery/rules/dns/dns-label.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import type { WaitOutcome, WaitRequest } from "#discovery/service/long-polls.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import type { Envelope } from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { signWith } from "#test/support/sign-for-service.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { STORE, selectByStore } from "#test/support/test-store.ts";
import { HeldStore } from "../support/held-store.ts";
import {
  awaitRejection,
  getNodeId,
  getNodeUrl,
  HOUR_MS,
  listClusters,
  listMembers,
  NOW,
  request,
} from "../support/make.ts";
import {
  descriptor,
  registration as signedRegistration,
  signWithForeignKey,
} from "../support/signed-messages.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";
import { getTokenLabel } from "../support/token-label.ts";

interface Setup {
  readonly discovery: Discovery;
  readonly store: HeldStore;
  readonly folder: string;
  readonly clock: { now: number };
  /** Waits for the writes that no request waits for. */
  readonly settled: () => Promise<void>;
}

async function setUp(
  options: Partial<DiscoveryOptions> = {},
  folder = createTemporaryFolder(),
): Promise<Setup> {
  const store = new HeldStore();
  const registry = await store.openIn(folder, options.logger);
  const clock = { now: NOW };
  const discovery = await createDiscovery({
    registry,
    now: () => clock.now,
    monotonicNow: () => clock.now,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 0,
    allowedDomains: ["example.com"],
    ...options,
  });
  onTestFinished(async () => {
    store.holding = false;
    store.release();
    await discovery.close();
  });
  return {
    discovery,
    store,
    folder,
    clock,
    settled: () => registry.settled(),
  };
}

function create(discovery: Discovery, size = 3): Promise<TokenCluster> {
  return discovery.create({ size });
}

function joinAs(discovery: Discovery, token: Token, n: number) {
  return discovery.register(request(n, { token, discoveryUrls: [] }));
}

function wait(discovery: Discovery, token: Token, changes: Partial<WaitRequest> = {}): Promise<WaitOutcome> {
  return discovery.wait({
    token,
    id: undefined,
    waitIndex: 0,
    timeoutMs: 60_000,
    signal: new AbortController().signal,
    ...changes,
  });
}

/** Whether a promise has settled by the end of this turn. */
async function isSettledNow(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  const note = (): void => {
    settled = true;
  };
  promise.then(note, note);
  await nextTurn();
  return settled;
}

/** In etcd, each token has its own indexes, and `LiveTokens.index` follows the cluster's revision. */
function expectSharedIndex({ tokens }: Discovery, expected: number): void {
  if (STORE === "etcd") return;
  expect(tokens.index).toBe(expected);
}

async function waitForPolls(discovery: Discovery, count = 1): Promise<void> {
  await expect.poll(() => discovery.waiting, { interval: 1 }).toBe(count);
}

const diskFull = new EnvironmentError("disk_full", "the disk is full");

describe("batching", () => {
  test("commits all requests of one event loop turn together, with indexes in order", async () => {
    const { discovery, store } = await setUp();
    const clusters = await Promise.all(Array.from({ length: 50 }, () => create(discovery)));
    expect(store.batches).toHaveLength(1);
    expect(clusters.map(({ createdIndex }) => createdIndex)).toEqual(
      Array.from({ length: 50 }, (_c, at) => selectByStore({ sqlite: at + 2, etcd: 2 })),
    );
    expect(new Set(clusters.map(({ token }) => token)).size).toBe(50);
    expectSharedIndex(discovery, 51);
  });

  test("gives a new token 32 lower-case hex digits", async () => {
    const { discovery } = await setUp();
    expect((await create(discovery)).token).toMatch(/^[0-9a-f]{32}$/);
  });

  // Only SQLite commits one batch at a time, as a whole.
  if (STORE === "sqlite")
    test("commits a lone client's changes in the next turn, without a pause", async () => {
      const { discovery } = await setUp();
      const now = vi.spyOn(performance, "now").mockReturnValue(0);
      onTestFinished(() => now.mockRestore());
      for (let n = 0; n < 5; n++) expect(await isSettledNow(create(discovery))).toBe(true);
    });

  if (STORE === "sqlite")
    test("commits a lone cluster's changes without a pause, even if its members write together", async () => {
      const { discovery } = await setUp();
      const now = vi.spyOn(performance, "now").mockReturnValue(0);
      onTestFinished(() => now.mockRestore());
      const { token } = await create(discovery, 5);
      await Promise.all([1, 2, 3, 4].map((n) => joinAs(discovery, token, n)));
      expect(await isSettledNow(joinAs(discovery, token, 5))).toBe(true);
    });

  if (STORE === "sqlite")
    test("lets the requests of several turns share a commit while several clients are writing", async () => {
      const { discovery, store } = await setUp();
      const now = vi.spyOn(performance, "now").mockReturnValue(0);
      onTestFinished(() => now.mockRestore());
      const requests: Promise<unknown>[] = [];
      for (let turn = 0; turn < 50; turn++) {
        requests.push(create(discovery), create(discovery), create(discovery));
        await nextTurn();
      }
      await Promise.all(requests);
      expect(store.batches.length).toBeLessThan(50);
    });

  test("commits nothing for a rejected request", async () => {
    const { discovery, store } = await setUp();
    expect((await awaitRejection(create(discovery, 0))).code).toBe("size_out_of_range");
    expect((await awaitRejection(joinAs(discovery, "a".repeat(32) as Token, 1))).code).toBe("token_unknown");
    expectSharedIndex(discovery, 1);
    expect(store.batches).toHaveLength(0);
  });
});

describe("durability:", () => {
  test("a registration is neither acknowledged nor visible before its commit", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery);
    store.holding = true;
    const registration = joinAs(discovery, token, 1);
    await store.waitForBatch(2);
    const before = await discovery.tokens.find(token);
    expect(before).toMatchObject({ type: "live", index: 2, cluster: { members: [] } });
    expectSharedIndex(discovery, 2);
    expect(await isSettledNow(registration)).toBe(false);
    store.holding = false;
    store.release();
    expect(await registration).toMatchObject({ created: true, rank: 0, role: "member", index: 3 });
    expect(await discovery.tokens.find(token)).toMatchObject({
      index: 3,
      cluster: { members: [{ id: getNodeId(1) }] },
    });
  });

  test("a repeated registration waits for the commit of the first", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery);
    store.holding = true;
    const first = joinAs(discovery, token, 1);
    const again = joinAs(discovery, token, 1);
    await store.waitForBatch(2);
    expect(await isSettledNow(again)).toBe(false);
    store.holding = false;
    store.release();
    expect(await again).toMatchObject({ created: false, rank: 0 });
    expect((await again).member).toEqual((await first).member);
  });

  test("a rejection that depends on an uncommitted change waits for that commit", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery);
    store.holding = true;
    const first = joinAs(discovery, token, 1);
    const clash = discovery.register(request(2, { token, value: `m1=${getNodeUrl(2)}`, discoveryUrls: [] }));
    const rejected = awaitRejection(clash);
    await store.waitForBatch(2);
    expect(await isSettledNow(rejected)).toBe(false);
    store.holding = false;
    store.release();
    expect((await rejected).code).toBe("name_taken");
    await first;
  });

  test("registrations in one batch see each other, so no rank is given twice", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const all = await Promise.all([1, 2, 3, 4, 5].map((n) => joinAs(discovery, token, n)));
    expect(all.map(({ rank, role }) => `${rank} ${role}`)).toEqual([
      "0 member",
      "1 member",
      "2 member",
      "3 proxy",
      "4 proxy",
    ]);
  });

  test("concurrent registrations for an uncached token load it once and get distinct ranks", async () => {
    const { discovery, folder, store } = await setUp();
    const { token } = await create(discovery);
    await discovery.close();
    const again = await setUp({}, folder);
    const all = await Promise.all([1, 2, 3, 4].map((n) => joinAs(again.discovery, token, n)));
    expect(all.map(({ rank }) => rank)).toEqual([0, 1, 2, 3]);
    expect(again.store.loads).toEqual([tokenToKey(token)]);
    expect(store.loads).toEqual([]);
  });

  test("listeners run after the commit and before any response, and can read the change", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const order: string[] = [];
    const reads: Promise<unknown>[] = [];
    const end = discovery.tokens.onChange((change, index) => {
      // With etcd, a second change records that the response was sent.
      if (STORE === "etcd") end();
      order.push(
        `listener ${change.before?.members.length} ${change.after?.members.length} ${selectByStore({ sqlite: discovery.tokens.index, etcd: index })}`,
      );
      const read = discovery.tokens
        .find(token)
        .then((found) =>
          order.push(`found ${found.type === "live" ? found.cluster.members.length : found.type}`),
        );
      reads.push(read);
    });
    const waiting = wait(discovery, token).then(() => order.push("waiter"));
    await waitForPolls(discovery);
    await Promise.all([joinAs(discovery, token, 1).then(() => order.push("caller")), waiting]);
    await Promise.all(reads);
    expect(order[0]).toBe("listener 0 1 3");
    expect(order.toSorted()).toEqual(["caller", "found 1", "listener 0 1 3", "waiter"]);
  });

  test("a listener that has unsubscribed gets no more changes", async () => {
    const { discovery } = await setUp();
    const notified: ClusterChange[] = [];
    const end = discovery.tokens.onChange((change) => notified.push(change));
    const cluster = await create(discovery);
    end();
    await joinAs(discovery, cluster.token, 1);
    expect(notified).toEqual([{ token: cluster.token, before: undefined, after: cluster }]);
  });
});

describe("a disk failure", () => {
  test("fails the whole batch and keeps none of it, and the service recovers afterwards", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery);
    store.failure = diskFull;
    const outcomes = await Promise.allSettled([
      create(discovery),
      joinAs(discovery, token, 1),
      joinAs(discovery, token, 1),
      discovery.createCustom("discovery/a" as Token, { size: 3 }),
    ]);
    for (const outcome of outcomes) expect(outcome).toEqual({ status: "rejected", reason: diskFull });
    expectSharedIndex(discovery, 2);
    expect(await discovery.tokens.find(token)).toMatchObject({
      type: "live",
      index: 2,
      cluster: { members: [] },
    });
    expect(await discovery.tokens.find("discovery/a" as Token)).toEqual({
      type: "unknown",
      index: selectByStore({ sqlite: 2, etcd: 1 }),
    });

    store.failure = undefined;
    const registration = await joinAs(discovery, token, 1);
    expect(registration).toMatchObject({ created: true, rank: 0 });
    expect(await discovery.createCustom("discovery/a" as Token, { size: 5 })).toMatchObject({
      created: true,
    });
  });

  // Only SQLite can share a disk with the log.
  if (STORE === "sqlite")
    test("is not logged for every batch, because the log may be on the same disk", async () => {
      const lines: string[] = [];
      const { discovery, store } = await setUp({ logger: createLogger("info", (line) => lines.push(line)) });
      store.failure = diskFull;
      for (let n = 0; n < 20; n++) await Promise.allSettled([create(discovery)]);
      const failures = lines.filter((line) => line.includes("a batch of changes could not be stored"));
      // The failure is logged at most once a second, and on a slow machine twenty batches may take more than a second.
      expect(failures.length).toBeLessThan(10);
      expect(failures[0]).toContain("the disk is full");
    });

  // Only SQLite shares its indexes between tokens.
  if (STORE === "sqlite")
    test("does not lead to reuse of the lost batch's indexes", async () => {
      const { discovery, store } = await setUp();
      store.failure = diskFull;
      await Promise.allSettled([create(discovery), create(discovery)]);
      store.failure = undefined;
      expect((await create(discovery)).createdIndex).toBe(4);
      expectSharedIndex(discovery, 4);
    });

  test("also fails the requests that were decided on top of the lost batch", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery, 1);
    store.holding = true;
    const first = joinAs(discovery, token, 1);
    await store.waitForBatch(2);
    const extra = joinAs(discovery, token, 2);
    await nextTurn();
    store.failure = diskFull;
    const outcomes = Promise.allSettled([first, extra]);
    store.holding = false;
    store.release();
    expect((await outcomes).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
    store.failure = undefined;
    // The lost registration left the cluster empty, so the second node must become its member and not a proxy.
    expect(await joinAs(discovery, token, 2)).toMatchObject({ created: true, rank: 0, role: "member" });
  });

  test("does not wake long polls with a lost registration", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery);
    const waiting = wait(discovery, token);
    store.failure = diskFull;
    await Promise.allSettled([joinAs(discovery, token, 1)]);
    expect(await isSettledNow(waiting)).toBe(false);
    store.failure = undefined;
    await joinAs(discovery, token, 2);
    expect(await waiting).toMatchObject({ type: "event", member: { id: getNodeId(2) } });
  });

  test("during a token's creation leaves its domain free", async () => {
    const { discovery, store } = await setUp();
    store.failure = diskFull;
    const wanted = { size: 3, settings: { domain: "example.com" } };
    await Promise.allSettled([discovery.create(wanted)]);
    store.failure = undefined;
    expect((await discovery.create(wanted)).settings.domain).toBe("example.com");
  });
});

describe("a long poll", () => {
  test("for a past index is answered at once from the history", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    for (const n of [1, 2, 3]) await joinAs(discovery, token, n);
    for (const [waitIndex, id] of [
      [3, getNodeId(1)],
      [4, getNodeId(2)],
      [5, getNodeId(3)],
    ] as const) {
      expect(await wait(discovery, token, { waitIndex })).toMatchObject({ type: "event", member: { id } });
    }
    expect(await wait(discovery, token, { waitIndex: 4, id: getNodeId(2) })).toMatchObject({
      member: { createdIndex: 4 },
    });
  });

  test("is answered from the history after a restart", async () => {
    const { discovery, folder } = await setUp();
    const { token } = await create(discovery);
    await joinAs(discovery, token, 1);
    await discovery.close();
    const again = await setUp({}, folder);
    expectSharedIndex(again.discovery, 3);
    expect(await wait(again.discovery, token, { waitIndex: 3 })).toMatchObject({
      member: { id: getNodeId(1) },
    });
  });

  test("from a read's index misses no registration made since the read", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const { index } = await discovery.tokens.find(token);
    await create(discovery);
    await joinAs(discovery, token, 1);
    expect(await wait(discovery, token, { waitIndex: index + 1 })).toMatchObject({
      type: "event",
      index: selectByStore({ sqlite: 4, etcd: 3 }),
    });
  });

  test("is woken only by an event that matches its token, member and index", async () => {
    const { discovery } = await setUp();
    const [a, b] = await Promise.all([create(discovery), create(discovery)]);
    const next = selectByStore({ sqlite: 4, etcd: 3 });
    const polls = [wait(discovery, a.token), wait(discovery, a.token, { waitIndex: next })];
    const others = [
      wait(discovery, b.token),
      wait(discovery, a.token, { id: getNodeId(2) }),
      wait(discovery, a.token, { waitIndex: next + 1 }),
    ];
    await waitForPolls(discovery, 5);
    await joinAs(discovery, a.token, 1);
    for (const outcome of await Promise.all(polls))
      expect(outcome).toMatchObject({ type: "event", index: next });
    expect(await isSettledNow(Promise.race(others))).toBe(false);
    expect(discovery.waiting).toBe(3);
  });

  test("that gets a batch's first event can fetch the later ones afterwards", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const first = wait(discovery, token);
    await waitForPolls(discovery);
    await Promise.all([1, 2, 3].map((n) => joinAs(discovery, token, n)));
    expect(await first).toMatchObject({ member: { createdIndex: 3 } });
    expect(await wait(discovery, token, { waitIndex: 4 })).toMatchObject({ member: { createdIndex: 4 } });
    expect(await wait(discovery, token, { waitIndex: 5 })).toMatchObject({ member: { createdIndex: 5 } });
  });

  test("is not woken by a repeated registration or a confirmation", async () => {
    const { discovery, store, settled } = await setUp();
    const { token } = await create(discovery);
    const { member } = await joinAs(discovery, token, 1);
    const waiting = wait(discovery, token);
    await waitForPolls(discovery);
    await joinAs(discovery, token, 1);
    await discovery.confirm(token, getNodeId(1), member.createdIndex);
    await store.waitForBatch(3);
    await settled();
    expect(await discovery.tokens.find(token)).toMatchObject({ index: 3 });
    expect(await isSettledNow(waiting)).toBe(false);
    expectSharedIndex(discovery, 3);
  });

  test("that may have seen a deleted member ends as stale, whether it is open or new", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    await joinAs(discovery, token, 1);
    const open = wait(discovery, token, { waitIndex: 4 });
    await waitForPolls(discovery);
    expect(await discovery.deleteMember(token, getNodeId(1))).toMatchObject({
      index: 4,
      member: { id: getNodeId(1) },
    });
    expect(await open).toEqual({ type: "stale" });
    expect(await wait(discovery, token, { waitIndex: 4 })).toEqual({ type: "stale" });
    expect(await isSettledNow(wait(discovery, token, { waitIndex: 5 }))).toBe(false);
  });

  test("that times out ends as quiet, and is released", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    expect(await wait(discovery, token, { timeoutMs: 5 })).toEqual({ type: "quiet" });
    expect(discovery.waiting).toBe(0);
  });

  test("on an unknown token ends as gone", async () => {
    const { discovery } = await setUp();
    expect(await wait(discovery, "f".repeat(32) as Token)).toEqual({
      type: "gone",
    });
  });

  test("ends as gone when its token is deleted", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const waiting = wait(discovery, token);
    await waitForPolls(discovery);
    expect(await discovery.deleteToken(token)).toMatchObject({ index: 3, cluster: { token } });
    expect(await waiting).toEqual({ type: "gone" });
    expect(await discovery.tokens.find(token)).toMatchObject({
      tombstone: { reason: "deleted", at: NOW },
      index: 3,
    });
    expect((await awaitRejection(joinAs(discovery, token, 1))).code).toBe("token_deleted");
  });

  test("ends when its token expires, without waiting for the collector", async () => {
    const { discovery, clock } = await setUp();
    const { token } = await create(discovery);
    clock.now = NOW + HOUR_MS - 3;
    stopClock("setTimeout", "clearTimeout");
    const waiting = wait(discovery, token);
    while (discovery.waiting === 0) await nextTurn();
    clock.now = NOW + HOUR_MS;
    vi.advanceTimersByTime(3);
    expect(await waiting).toEqual({ type: "gone" });
  });

  test("is released at once when its client aborts", async () => {
    const { discovery } = await setUp();
    const { token } = await create(discovery);
    const client = new AbortController();
    const waiting = wait(discovery, token, { signal: client.signal });
    await waitForPolls(discovery);
    expect(discovery.waiting).toBe(1);
    client.abort();
    expect(discovery.waiting).toBe(0);
    expect(await waiting).toMatchObject({ type: "quiet" });
    expect(await wait(discovery, token, { signal: client.signal })).toMatchObject({ type: "quiet" });
  });

  test("ends as quiet if it is the oldest of over 2000 on its token, and other tokens are unaffected", async () => {
    const { discovery } = await setUp();
    const other = await create(discovery);
    const { token } = await create(discovery);
    const elsewhere = wait(discovery, other.token);
    const polls = Array.from({ length: 2002 }, () => wait(discovery, token));
    expect(await polls[0]).toMatchObject({ type: "quiet" });
    expect(await polls[1]).toMatchObject({ type: "quiet" });
    expect(discovery.waiting).toBe(2001);
    await joinAs(discovery, token, 1);
    const rest = await Promise.all(polls.slice(2));
    expect(rest.filter(({ type }) => type === "event")).toHaveLength(2000);
    expect(discovery.waiting).toBe(1);
    await joinAs(discovery, other.token, 1);
    expect(await elsewhere).toMatchObject({ type: "event" });
  });
});

test("a service that cannot read its registry at the start closes it", async () => {
  const registry = await new HeldStore().openIn(createTemporaryFolder());
  const close = vi.spyOn(registry, "close");
  vi.spyOn(registry, "readSavedTime").mockRejectedValue(new Error("unreadable"));
  await expect(createDiscovery({ registry })).rejects.toThrow("unreadable");
  expect(close).toHaveBeenCalledOnce();
});

describe("token expiry", () => {
  test("takes effect at the exact millisecond, before the collector runs", async () => {
    const { discovery, clock, store } = await setUp();
    const { token } = await create(discovery);
    clock.now = NOW + HOUR_MS - 1;
    expect(await discovery.tokens.find(token)).toMatchObject({ type: "live" });
    expect(await discovery.tokens.findByLabel(getTokenLabel(token))).toBeDefined();
    clock.now = NOW + HOUR_MS;
    expect(await discovery.tokens.find(token)).toMatchObject({
      type: "gone",
      tombstone: { reason: "expired" },
    });
    expect(await discovery.tokens.findByLabel(getTokenLabel(token))).toBeUndefined();
    expect((await awaitRejection(joinAs(discovery, token, 1))).code).toBe("token_expired");
    expect((await awaitRejection(discovery.deleteMember(token, getNodeId(1)))).code).toBe("token_expired");
    expect((await awaitRejection(discovery.deleteToken(token))).code).toBe("token_expired");
    expect(await listClusters(discovery)).toEqual([]);
    clock.now = NOW + 2 * HOUR_MS;
    expect(await discovery.tokens.find(token)).toEqual({ type: "unknown", index: 2 });
    expect(store.batches).toHaveLength(1);
  });

  test("lets a custom token be created again, before the collector runs", async () => {
    const { discovery, clock, settled } = await setUp();
    const token = "discovery/a" as Token;
    const first = await discovery.createCustom(token, { size: 3 });
    await joinAs(discovery, token, 1);
    await settled();
    clock.now = NOW + HOUR_MS;
    const changes: ClusterChange[] = [];
    discovery.tokens.onChange((change) => changes.push(change));
    const second = await discovery.createCustom(token, { size: 5 });
    expect(second).toMatchObject({ created: true, cluster: { size: 5, members: [], createdIndex: 4 } });
    expect(changes).toMatchObject([
      { before: { size: 3, members: [{ id: getNodeId(1) }] }, after: undefined },
      { before: undefined, after: { size: 5 } },
    ]);
    expect(first.created).toBe(true);
    expect(await discovery.tokens.find(token)).toMatchObject({ type: "live", cluster: { size: 5 } });
  });
});

describe("a confirmation", () => {
  test("is durable, like the need for one", async () => {
    const { discovery, folder } = await setUp();
    const { token } = await create(discovery, 2);
    const { member } = await joinAs(discovery, token, 1);
    await joinAs(discovery, token, 2);
    await discovery.confirm(token, member.id, member.createdIndex);
    await discovery.close();
    const again = await setUp({}, folder);
    expect((await awaitRejection(joinAs(again.discovery, token, 1))).code).toBe("member_exists");
    expect(await joinAs(again.discovery, token, 2)).toMatchObject({ created: false, rank: 1 });
  });

  test("that cannot be stored fails, and the founder may register again", async () => {
    const { discovery, store } = await setUp();
    const { token } = await create(discovery, 1);
    const { member } = await joinAs(discovery, token, 1);
    store.failure = diskFull;
    await expect(discovery.confirm(token, member.id, member.createdIndex)).rejects.toThrow(EnvironmentError);
    store.failure = undefined;
    expect(await joinAs(discovery, token, 1)).toMatchObject({ created: false, rank: 0 });
  });
});

describe("a lost v3 response", () => {
  const joinOverV3 = (discovery: Discovery, token: Token) =>
    discovery.register(
      request(1, { token, protocol: "v3", id: computeDiscoveryMemberId([getNodeUrl(1)], token) }),
    );

  test("allows one retry after the token is complete, even across a restart", async () => {
    const { discovery, store, folder } = await setUp();
    const { token } = await create(discovery, 1);
    const { member } = await joinOverV3(discovery, token);
    expect((await awaitRejection(joinOverV3(discovery, token))).code).toBe("member_exists");
    discovery.recordLostResponse(token, member.id, member.createdIndex);
    await store.waitForBatch(3);
    await discovery.close();
    const again = await setUp({}, folder);
    expect(await joinOverV3(again.discovery, token)).toMatchObject({ created: false, rank: 0 });
    expect((await awaitRejection(joinOverV3(again.discovery, token))).code).toBe("member_exists");
  });

  test("that cannot be stored allows no retry, and the service continues", async () => {
    const { discovery, store, settled } = await setUp();
    const { token } = await create(discovery, 1);
    const { member } = await joinOverV3(discovery, token);
    await settled();
    store.failure = diskFull;
    discovery.recordLostResponse(token, member.id, member.createdIndex);
    await store.waitForBatch(3);
    await settled();
    store.failure = undefined;
    expect((await awaitRejection(joinOverV3(discovery, token))).code).toBe("member_exists");
  });
});

describe("DNS data:", () => {
  test("a new token answers only to its hashed label, which nobody can use as a token, custom name or domain", async () => {
    const { discovery } = await setUp();
    const cluster = await create(discovery);
    const label = getTokenLabel(cluster.token);
    expect(await discovery.tokens.findByLabel(cluster.token)).toBeUndefined();
    for (const name of [label, label.slice("dns".length)])
      expect((await discovery.tokens.find(name as Token)).type).toBe("unknown");
    for (const name of [label, `discovery/${label}`])
      await discovery.createCustom(name as Token, { size: 1 });
    const claim = discovery.create({ size: 1, settings: { domain: `a.${label}.example.com` } });
    expect((await awaitRejection(claim)).code).toBe("bad_domain");
    expect(await discovery.tokens.findByLabel(label)).toEqual(cluster);
    await discovery.deleteToken(cluster.token);
    expect(await discovery.tokens.findByLabel(label)).toBeUndefined();
  });

  test("a cluster is found by its label, in any case, and by its domain", async () => {
    const { discovery } = await setUp();
    const minted = await create(discovery);
    const custom = await discovery.createCustom("discovery/my-cluster" as Token, { size: 3 });
    const owner = await discovery.create({ size: 3, settings: { domain: "a.example.com" } });
    expect(await discovery.tokens.findByLabel(getTokenLabel(minted.token).toUpperCase())).toEqual(minted);
    expect(await discovery.tokens.findByLabel("My-Cluster")).toEqual(custom.cluster);
    expect(await discovery.tokens.findByLabel("other")).toBeUndefined();
    expect(await discovery.tokens.findByLabel("no label")).toBeUndefined();
    expect(await discovery.tokens.findByDomain("a.example.com")).toEqual(owner);
    expect(await discovery.tokens.findByDomain("example.com")).toBeUndefined();
    expect(await discovery.tokens.hasDomainBelow("example.com")).toBe(true);
    expect(await discovery.tokens.hasDomainBelow("a.example.com")).toBe(false);
  });

  test("a domain has one owner, even with concurrent claims, and is free after the owner is deleted", async () => {
    const { discovery } = await setUp();
    const wanted = { size: 3, settings: { domain: "example.com" } };
    const outcomes = await Promise.allSettled([discovery.create(wanted), discovery.create(wanted)]);
    expect(outcomes.map(({ status }) => status).toSorted()).toEqual(["fulfilled", "rejected"]);
    expect((await awaitRejection(discovery.create(wanted))).code).toBe("domain_taken");
    const owner = await discovery.tokens.findByDomain("example.com");
    await discovery.deleteToken(owner?.token ?? ("" as Token));
    expect((await discovery.create(wanted)).settings.domain).toBe("example.com");
  });

  test("a DNS token's members exist from its creation, which uses one index", async () => {
    const { discovery } = await setUp();
    const cluster = await discovery.create({ size: 3, members: listMembers(1, 2, 3) });
    expect(cluster).toMatchObject({ kind: "dns", createdIndex: 2, members: listMembers(1, 2, 3) });
    expectSharedIndex(discovery, 2);
    expect((await create(discovery)).createdIndex).toBe(selectByStore({ sqlite: 3, etcd: 2 }));
  });
});

describe("closing the service", () => {
  test("finishes requests in flight, ends long polls as quiet, and rejects new requests", async () => {
    const { discovery, store, folder } = await setUp();
    const { token } = await create(discovery);
    const waiting = wait(discovery, token, { waitIndex: 99 });
    await waitForPolls(discovery);
    store.holding = true;
    const registration = joinAs(discovery, token, 1);
    await store.waitForBatch(2);
    const late = joinAs(discovery, token, 2);
    await nextTurn();
    const closing = discovery.close();
    expect(await isSettledNow(closing)).toBe(false);
    store.holding = false;
    store.release();
    expect(await registration).toMatchObject({ created: true });
    expect(await late).toMatchObject({ created: true });
    await closing;
    expect(await waiting).toMatchObject({ type: "quiet" });
    await expect(create(discovery)).rejects.toThrow("the service is stopping");
    await expect(joinAs(discovery, token, 3)).rejects.toThrow("the service is stopping");
    await discovery.close();
    const again = await setUp({}, folder);
    expect(await again.discovery.tokens.find(token)).toMatchObject({
      cluster: { members: [{ id: getNodeId(1) }, { id: getNodeId(2) }] },
    });
  });
});

// Only SQLite commits one batch at a time, as a whole.
if (STORE === "sqlite")
  test("a change that the store rejects fails only the later changes of the same token", async () => {
    const first = await setUp();
    const a = (await create(first.discovery)).token;
    const b = (await create(first.discovery)).token;
    await first.discovery.close();
    // With this index, a record that lists m2 conflicts with the other token.
    new Database(join(first.folder, "registry.db"))
      .exec(`CREATE UNIQUE INDEX bug ON tokens (network) WHERE token = '${b}' OR instr(record, '"m2"')`)
      .close();
    const { discovery, store } = await setUp({}, first.folder);
    store.holding = true;
    const batch = [
      joinAs(discovery, a, 1),
      joinAs(discovery, a, 2),
      joinAs(discovery, a, 3),
      joinAs(discovery, b, 4),
    ];
    await store.waitForBatch(1);
    const outcomes = Promise.allSettled([...batch, joinAs(discovery, a, 5), joinAs(discovery, b, 6)]);
    store.holding = false;
    store.release();
    const accepted = (await outcomes).flatMap((outcome) =>
      outcome.status === "fulfilled" ? outcome.value.member.name : [],
    );
    expect(accepted).toEqual(["m1", "m4", "m6"]);
    expect(await joinAs(discovery, a, 3)).toMatchObject({ created: true, rank: 1 });
    expect(await listClusters(discovery)).toMatchObject([
      { members: [{ name: "m1" }, { name: "m3" }] },
      { members: [{ name: "m4" }, { name: "m6" }] },
    ]);
  });

test.for([{ purpose: "deletion", time: NOW } as const, signedRegistration(NOW, 1), descriptor(NOW)])(
  "an attacker's $purpose changes no token, even if it gets past the verification",
  async (unsigned) => {
    const { discovery } = await setUp();
    const from = "10.0.0.1";
    const accept = (token: string, envelope: Envelope) => {
      const message = parseMessage(envelope.message);
      return discovery.accept(token as Token, { message, envelope, from, creator: () => ({ from }) });
    };
    const victim = new TokenKey();
    const created = await accept(victim.token, signWith(victim, descriptor(NOW)));
    const { ownToken, envelope } = signWithForeignKey(victim.token, unsigned);

    for (const token of [victim.token, ownToken])
      expect((await awaitRejection(accept(token, envelope))).code).toBe("bad_signature");
    expect(await discovery.tokens.find(victim.token as Token)).toEqual({
      type: "live",
      cluster: created.result.state,
      index: created.index,
    });
    expect((await discovery.tokens.find(ownToken as Token)).type).toBe("unknown");
  },
);
