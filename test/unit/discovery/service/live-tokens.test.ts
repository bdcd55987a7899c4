/** The search behind the admin API's list, over a registry with endless pages. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { ClusterPage, Registry } from "#discovery/registry/registry.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import { createTokenClock, LiveTokens } from "#discovery/service/live-tokens.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { NOW, newCluster, rules, TOKEN } from "../support/make.ts";

/** Every page has the same cluster, and a cursor is the number of pages read. */
function open(cluster: TokenCluster, pages = Number.POSITIVE_INFINITY) {
  const page = vi.fn<Registry["readPage"]>(({ cursor = "0" }) => {
    const read = Number(cursor) + 1;
    return Promise.resolve({ clusters: [cluster], next: read < pages ? String(read) : undefined });
  });
  return openOver(page);
}

function openOver(readPage: Registry["readPage"]) {
  const registry = { readPage, getCursorAfter: () => "after" } as unknown as Registry;
  const clock = createTokenClock(
    { systemNow: () => NOW + 1000, monotonicNow: () => 0, savedTime: undefined },
    silentLogger,
  );
  return new LiveTokens(registry, rules(), clock, new AbortController().signal);
}

const CLUSTER = newCluster(3, {
  settings: { label: "blue", domain: "example.com" },
  caller: { from: "", keyName: "team" },
});

test.for<[Partial<TokenQuery>, Partial<TokenQuery>]>([
  [{ label: "blue" }, { label: "red" }],
  [{ createdBy: "team" }, { createdBy: "ops" }],
  [{ domain: "Example.com." }, { domain: "example.org" }],
  [{ state: "waiting" }, { state: "complete" }],
  [{ olderThanMs: 1000 }, { olderThanMs: 1001 }],
  [{ newerThanMs: 1001 }, { newerThanMs: 1000 }],
  [{ refused: false }, { refused: true }],
  [{ hash: hashToken(TOKEN) }, { hash: "0" }],
])("a search finds a token with %j, but not with %j", async ([matching, other]) => {
  const tokens = open(CLUSTER, 1);
  expect(await tokens.list({ limit: 10, ...matching })).toEqual({ clusters: [CLUSTER], next: undefined });
  expect((await tokens.list({ limit: 10, ...other })).clusters).toEqual([]);
});

test("one step of a search ends at its limit, after 50 pages or after 16 MiB, and says where to continue", async () => {
  const query = { limit: 2, label: "none", cursor: "7" };
  expect(await open(CLUSTER).list({ limit: 2 })).toEqual({ clusters: [CLUSTER, CLUSTER], next: "after" });
  expect(await open(CLUSTER).list(query)).toEqual({ clusters: [], next: "57" });
  const large = {
    ...CLUSTER,
    refusals: [{ time: 0, name: "", address: "", reason: "x".repeat(3 * 1024 * 1024) }],
  };
  expect(await open(large).list(query)).toEqual({ clusters: [], next: "9" });
});

test("only two searches run at a time, and one that fails lets the next begin", async () => {
  const reads: PromiseWithResolvers<ClusterPage>[] = [];
  const tokens = openOver(() => {
    const read = Promise.withResolvers<ClusterPage>();
    reads.push(read);
    return read.promise;
  });
  const searches = Promise.allSettled(Array.from({ length: 5 }, () => tokens.list({ limit: 1 })));
  for (const [ended, begun] of [2, 3, 4, 5, 5].entries()) {
    await nextTurn();
    expect(reads).toHaveLength(begun);
    if (ended < 2) reads[ended]?.reject(new Error("the store is down"));
    else reads[ended]?.resolve({ clusters: [], next: undefined });
  }
  expect((await searches).filter(({ status }) => status === "fulfilled")).toHaveLength(3);
});
