import { expect, test } from "vitest";
import type { Action, Event } from "#etcd-core/state/v2store/event.ts";
import { EventHistory, HISTORY_CAPACITY } from "#etcd-core/state/v2store/event-history.ts";

function event(index: number, key: string, action: Action = "set", more: Partial<Event> = {}): Event {
  const node = {
    key,
    value: "",
    dir: false,
    expiration: undefined,
    ttl: 0,
    nodes: undefined,
    modifiedIndex: index,
    createdIndex: 1,
  };
  return { action, node, prevNode: undefined, etcdIndex: index, refresh: false, ...more };
}

function buildHistory(...events: readonly Event[]): EventHistory {
  const history = new EventHistory();
  for (const each of events) history.add(each);
  return history;
}

test("the event history finds the first matching event from a given index", () => {
  const history = buildHistory(event(5, "/1/a"), event(6, "/1/a/b"), event(7, "/1/ab"), event(8, "/1/a"));
  expect(history.find("/1/a", false, 6)?.node.modifiedIndex).toBe(8);
  expect(history.find("/1/a", true, 6)?.node.modifiedIndex).toBe(6);
  expect(history.find("/1/a", true, 7)?.node.modifiedIndex).toBe(8);
  expect(history.find("/1/b", false, 5)).toBeUndefined();
  expect(history.find("/1/a", false, 9)).toBeUndefined();
  expect(history.find("/", true, 5)?.node.modifiedIndex).toBe(5);
});

test("the event history skips refresh events", () => {
  const history = buildHistory(event(5, "/1/a", "set", { refresh: true }), event(6, "/1/a"));
  expect(history.find("/1/a", false, 5)?.node.modifiedIndex).toBe(6);
});

test("a directory's deletion or expiry matches every path with its prefix, as in etcd", () => {
  const prevNode = { ...event(4, "/1/a").node, dir: true, value: undefined };
  for (const action of ["delete", "expire"] as const) {
    const history = buildHistory(event(5, "/1/a", action, { prevNode }));
    expect(history.find("/1/a/b/c", false, 5)).toBeDefined();
    // etcd compares characters, not names.
    expect(history.find("/1/ab", false, 5)).toBeDefined();
    expect(history.find("/1/b", false, 5)).toBeUndefined();
  }
  expect(buildHistory(event(5, "/1/a", "set", { prevNode })).find("/1/a/b", false, 5)).toBeUndefined();
});

test("the event history drops the oldest event when it is full", () => {
  const history = new EventHistory();
  expect([history.startIndex, history.find("/1/1", false, 1)]).toEqual([0, undefined]);
  for (let index = 1; index <= HISTORY_CAPACITY + 5; index += 1) history.add(event(index, `/1/${index}`));
  expect(history.startIndex).toBe(6);
  expect(history.find("/1/6", false, 6)?.node.modifiedIndex).toBe(6);
  expect(history.find("/1/1005", false, 6)?.node.modifiedIndex).toBe(1005);
  expect(history.find("/1/5", false, 6)).toBeUndefined();
  const { size, front, back, startIndex, lastIndex, events } = history.save();
  expect({ size, front, back, startIndex, lastIndex, places: events.length }).toEqual({
    size: 1000,
    front: 5,
    back: 5,
    startIndex: 6,
    lastIndex: 1005,
    places: 1000,
  });
});

test("a saved event history is an independent copy, and can be continued after loading", () => {
  const history = buildHistory(event(5, "/1/a"));
  const saved = history.save();
  history.add(event(6, "/1/b"));
  const again = new EventHistory(saved);
  expect(again.find("/1/b", false, 5)).toBeUndefined();
  again.add(event(6, "/1/c"));
  expect(again.find("/1/c", false, 5)?.node.modifiedIndex).toBe(6);
  expect(history.find("/1/c", false, 5)).toBeUndefined();
});
