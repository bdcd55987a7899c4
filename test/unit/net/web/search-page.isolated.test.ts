/** The scheduler remembers how much time each address has used, so other files in this process would change the order. */
import { expect, test, vi } from "vitest";
import { Lane } from "#lib/limits/scheduler.ts";
import { Documentation } from "#net/web/documentation.ts";
import { SearchIndex } from "#net/web/search-page.ts";
import { stepClock } from "#test/support/stop-clock.ts";

test("a search waits for only one search of a client that has sent many", async () => {
  const emptyIndex = await SearchIndex.build(new Map());
  vi.spyOn(SearchIndex, "build").mockResolvedValue(emptyIndex);
  stepClock(1);
  const documentation = new Documentation([], "/");
  const order: string[] = [];
  const sendSearch = (name: string, lane: Lane) =>
    documentation.respond("http://service/docs/search?q=token", lane).then(() => order.push(name));
  const greedy = new Lane("192.0.2.1");
  await Promise.all([
    ...Array.from({ length: 50 }, () => sendSearch("greedy", greedy)),
    sendSearch("other", new Lane("192.0.2.2")),
  ]);
  expect(order.indexOf("other")).toBe(1);
});
