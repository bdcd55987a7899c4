/** Compares the tree with a simple reference model, on random requests. The transcripts cover etcd's own responses. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import { renderError, renderEvent } from "#etcd-core/state/v2store/render.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { Model } from "./support/model.ts";

const START = 1_700_000_000_000_000_000n;
const SECOND = 1_000_000_000n;

/** There are only a few names, so that requests conflict. One of them is hidden. */
const path = fc
  .array(fc.constantFrom("a", "b", "_h"), { maxLength: 3 })
  .map((parts) => ["/1", ...parts].join("/"));
const value = fc.constantFrom("", "x", "y");
const flag = fc.boolean();
const ttl = fc.record({
  expiration: fc.option(
    fc.bigInt(-3n, 9n).map((s) => START + s * SECOND),
    { nil: undefined },
  ),
  refresh: fc.boolean(),
});
/** Selects one of the most recent indexes. */
const recent = fc.nat(6);

type Step = (
  store: TreeStore,
  model: Model,
  now: bigint,
) => [actual: Event | V2Error | undefined, expected: string];

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.tuple(path, flag).map(
    ([at, recursive]): Step =>
      (store, model, now) => [
        store.get(at, recursive, true, now),
        model.respond((each) => each.get(at, recursive, now)),
      ],
  ),
  fc.tuple(path, flag, value, ttl).map(
    ([at, dir, text, ttlOptions]): Step =>
      (store, model, now) => [
        store.set(at, dir, text, ttlOptions, now),
        model.respond((each) => each.set(at, dir, text, ttlOptions, now)),
      ],
  ),
  fc.tuple(path, flag, value, flag, ttl).map(
    ([at, dir, text, unique, ttlOptions]): Step =>
      (store, model, now) => [
        store.create(at, dir, text, unique, ttlOptions, now),
        model.respond((each) => each.create(at, dir, text, unique, ttlOptions, now)),
      ],
  ),
  fc.tuple(path, value, ttl).map(
    ([at, text, ttlOptions]): Step =>
      (store, model, now) => [
        store.update(at, text, ttlOptions, now),
        model.respond((each) => each.update(at, text, ttlOptions, now)),
      ],
  ),
  fc.tuple(path, value, recent, value, ttl).map(
    ([at, prev, ago, text, ttlOptions]): Step =>
      (store, model, now) => {
        const index = ago === 0 ? 0 : Math.max(0, store.index - ago + 1);
        return [
          store.compareAndSwap(at, prev, index, text, ttlOptions, now),
          model.respond((each) => each.swap(at, prev, index, text, ttlOptions, now)),
        ];
      },
  ),
  fc.tuple(path, flag, flag).map(
    ([at, dir, recursive]): Step =>
      (store, model, now) => [
        store.delete(at, dir, recursive, now),
        model.respond((each) => each.delete(at, dir, recursive, now)),
      ],
  ),
  fc.tuple(path, value, recent).map(
    ([at, prev, ago]): Step =>
      (store, model, now) => {
        const index = ago === 0 ? 0 : Math.max(0, store.index - ago + 1);
        return [
          store.compareAndDelete(at, prev, index, now),
          model.respond((each) => each.compareAndDelete(at, prev, index, now)),
        ];
      },
  ),
  fc.constant<Step>((store, model, now) => {
    store.deleteExpired(now);
    model.expire(now);
    return [undefined, ""];
  }),
  fc.tuple(path, flag).map(
    ([at, recursive]): Step =>
      (store, model) => {
        const events: string[] = [];
        const onEvent = (event: Event): number => events.push(renderEvent(event));
        store.watch({ path: at, recursive, stream: true, since: 0, onEvent, onEnd: () => undefined });
        model.watches.push({ path: at, recursive, told: [] });
        RECEIVED.push(events);
        return [undefined, ""];
      },
  ),
);

/** The events of each watch in the run, in order of watch creation. */
const RECEIVED: string[][] = [];

function renderResult(result: Event | V2Error | undefined): string {
  if (result === undefined) return "";
  return result instanceof V2Error ? renderError(result) : renderEvent(result);
}

test("the v2 store's responses, events and index match a model on random requests", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(step, fc.bigInt(0n, 2n)), { maxLength: 60 }), (steps) => {
      const store = new TreeStore();
      const model = new Model();
      RECEIVED.length = 0;
      let now = START;
      for (const [run, seconds] of steps) {
        now += seconds * SECOND;
        const [actual, expected] = run(store, model, now);
        expect(renderResult(actual)).toBe(expected);
        expect(store.index).toBe(model.index);
        expect(store.hasTtlKeys).toBe(
          [...model.entries.values()].some((each) => each.expiration !== undefined),
        );
      }
      expect(RECEIVED).toEqual(model.watches.map((watch) => watch.told));
    }),
    { numRuns: 1000 },
  );
});

test("every v2 store operation normalizes its path", () => {
  const store = new TreeStore();
  const ttlOptions = { expiration: undefined, refresh: false };
  store.set("1//a/../b/", false, "x", ttlOptions, START);
  expect(renderResult(store.get("/1/./b/", false, false, START))).toContain('"key":"/b"');
  store.compareAndSwap("/1/b/.", "x", 0, "y", ttlOptions, START);
  store.update("//1/b", "z", ttlOptions, START);
  expect(store.compareAndDelete("/1/b//", "z", 0, START)).not.toBeInstanceOf(V2Error);
  store.create("/1/c/", false, "", false, ttlOptions, START);
  expect(store.delete("/1/x/../c", false, false, START)).not.toBeInstanceOf(V2Error);
});
