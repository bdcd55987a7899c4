/** A request that waits for shared work stays in memory after its client has left, when no charge counts it any more. */
import { expect, test, vi } from "vitest";
import { ActivityView } from "#discovery/http/browser/activity-view.ts";
import { Lane } from "#lib/limits/scheduler.ts";
import { SearchIndex } from "#net/web/search-page.ts";
import { openHarness } from "./harness.ts";

const SEARCH = "/docs/search?q=token";

test.for([SEARCH, "/status"])("only 64 requests for %s wait while it is being prepared", async (path) => {
  const { app, discovery } = await openHarness();
  const index = await SearchIndex.build(new Map());
  const view = await ActivityView.open(discovery, "month");
  const prepared = Promise.withResolvers<void>();
  vi.spyOn(SearchIndex, "build").mockReturnValue(prepared.promise.then(() => index));
  vi.spyOn(ActivityView, "open").mockReturnValue(prepared.promise.then(() => view));

  const statuses: number[] = [];
  const requests = Array.from({ length: 66 }, async () => statuses.push((await app.request(path)).status));
  await expect.poll(() => statuses).toEqual([503, 503]);
  prepared.resolve();
  await Promise.all(requests);
  expect(statuses.filter((status) => status === 200)).toHaveLength(64);
  expect((await app.request(path)).status).toBe(200);
});

test("a search does not wait once the index is built, so a flood cannot use up the places", async () => {
  const { app } = await openHarness();
  const index = await SearchIndex.build(new Map());
  vi.spyOn(SearchIndex, "build").mockResolvedValue(index);
  await app.request(SEARCH);
  const nextTurn = vi.spyOn(Lane.prototype, "nextTurn");
  expect((await app.request(SEARCH)).status).toBe(200);
  expect(nextTurn).not.toHaveBeenCalled();
});
