import { expect, test } from "vitest";
import { renderEvent } from "#etcd-core/state/v2store/render.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";

const PERMANENT = { expiration: undefined, refresh: false };

test.each([true, false])("a long v2 listing (sorted: %s) takes steps, and ignores later writes", (sorted) => {
  const store = new TreeStore();
  const formatPath = (at: number): string =>
    `/1/d${at % 3}/${at % 10 === 0 ? "_" : "k"}${(at * 7919) % 6007}`;
  for (let at = 0; at < 6000; at += 1) store.set(formatPath(at), false, "old", PERMANENT, 0n);
  const whole = store.get("/1", true, sorted, 0n);
  const open = store.open("/1", true, sorted, 0n);
  if (whole instanceof V2Error || open instanceof V2Error) throw new Error("the root is missing");
  let steps = 0;
  for (; open.listing?.rest.next().done === false; steps += 1) {
    store.set(formatPath(5999 - steps), false, "new", PERMANENT, 0n);
    store.delete("/1/d1", true, true, 0n);
  }
  expect(steps).toBeGreaterThan(3);
  expect(renderEvent(open) === renderEvent(whole)).toBe(true);
  const keys = open.node.nodes?.[0]?.nodes?.map(({ key }) => key) ?? [];
  expect(keys).toHaveLength(1800);
  expect(keys.join() === keys.toSorted().join()).toBe(sorted);
});
