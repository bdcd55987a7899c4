/** Hundreds of watches on a revision with thousands of events. */
import { expect, test } from "vitest";
import type { Watch } from "#etcd-core/state/mvcc/watch-hub.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { buildDelete } from "./support/requests.ts";
import { WatchLab } from "./support/watch-lab.ts";
import { Watcher } from "./support/watcher.ts";

test("catching up takes over from many overlapping ranges while a long revision is applied, and serves some at a time", () => {
  const lab = new WatchLab();
  const watcher = new Watcher();
  for (let at = 0; at < 2500; at += 1) lab.put(`k${at}`);
  const sizes = new Map<Watch, number[]>();
  watcher.onBatch = (watch, { events }) =>
    void sizes.set(watch, [...(sizes.get(watch) ?? []), events.length]);
  const future = lab.watch(watcher, "a", { rangeEnd: "z", startRevision: lab.space.revision + 3 });
  const watches = Array.from({ length: 500 }, (_, at) => lab.watch(watcher, `a${at}`, { rangeEnd: "z" }));
  lab.put("b");
  lab.space.deleteRange(buildDelete("k", "l"));
  expect(lab.hub.pendingCount).toBe(0);
  lab.hub.flush();
  while (sizes.size === 0) runToEnd(lab.hub.catchUp());
  expect(sizes.size).toBeLessThan(500);
  lab.catchUp();
  lab.put("c");
  lab.hub.flush();
  expect([future, ...watches].map((watch) => sizes.get(watch))).toEqual([
    [1],
    ...watches.map(() => [2501, 1]),
  ]);
});
