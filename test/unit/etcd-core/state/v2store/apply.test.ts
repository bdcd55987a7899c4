/** How each v2 request maps to a store operation (etcd `apply_v2.go`). The transcripts cover the results. */
import { expect, test } from "vitest";
import type { Request } from "#etcd-api/proto/request.ts";
import { applyRequest } from "#etcd-core/state/v2store/apply.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { request } from "./support/transcript.ts";

const NOW = 1_700_000_000_000_000_000n;

function outcome(store: TreeStore, fields: Partial<Request>): string {
  const result: Event | V2Error | undefined = applyRequest(store, request({ path: "/1/a", ...fields }), NOW);
  if (result === undefined) return "nothing";
  return result instanceof V2Error ? result.name : `${result.action} ${result.node.key}`;
}

function storeWithFile(): TreeStore {
  const store = new TreeStore();
  store.set("/1/a", false, "v", { expiration: undefined, refresh: false }, NOW);
  return store;
}

test.each<[string, Partial<Request>, string]>([
  ["PUT sets a key", { method: "PUT" }, "set /1/a"],
  ["PUT with prevExist=false fails on an existing key", { method: "PUT", prevExist: false }, "nodeExist"],
  [
    "PUT with prevExist=false ignores compares",
    { prevExist: false, prevValue: "v", prevIndex: 1 },
    "nodeExist",
  ],
  ["PUT with prevExist=true updates", { method: "PUT", prevExist: true }, "update /1/a"],
  ["PUT with prevValue swaps", { method: "PUT", prevExist: true, prevValue: "v" }, "compareAndSwap /1/a"],
  ["PUT with prevIndex swaps", { method: "PUT", prevIndex: 1 }, "compareAndSwap /1/a"],
  ["POST creates an in-order key", { method: "POST", path: "/1/q" }, "create /1/q/00000000000000000002"],
  ["DELETE deletes a key", { method: "DELETE" }, "delete /1/a"],
  ["DELETE with a wrong prevIndex fails", { method: "DELETE", prevIndex: 7 }, "compareFailed"],
  ["DELETE with a matching prevValue deletes", { method: "DELETE", prevValue: "v" }, "compareAndDelete /1/a"],
  ["QGET reads a key", { method: "QGET" }, "get /1/a"],
  ["SYNC returns no result", { method: "SYNC", time: NOW }, "nothing"],
  ["GET in the log is ignored", { method: "GET" }, "nothing"],
])("%s", (_, fields, expected) => {
  expect(outcome(storeWithFile(), fields)).toBe(expected);
});

test("an expiration of 0 means permanent, and SYNC expires the keys that are due at its time", () => {
  const store = storeWithFile();
  expect(store.hasTtlKeys).toBe(false);
  outcome(store, { path: "/1/b", expiration: NOW + 5n });
  expect(store.hasTtlKeys).toBe(true);
  outcome(store, { method: "SYNC", time: NOW + 4n });
  expect(outcome(store, { method: "QGET", path: "/1/b" })).toBe("get /1/b");
  outcome(store, { method: "SYNC", time: NOW + 5n });
  expect(outcome(store, { method: "QGET", path: "/1/b" })).toBe("keyNotFound");
  expect(store.hasTtlKeys).toBe(false);
});

test("a new v2 key with an expiration before the year 2000 is permanent", () => {
  const store = storeWithFile();
  outcome(store, { path: "/1/b", expiration: 5n });
  expect(store.hasTtlKeys).toBe(false);
});

test("a refresh keeps the value and notifies no watcher", () => {
  const store = storeWithFile();
  const actions: string[] = [];
  const onEvent = ({ action }: Event): number => actions.push(action);
  store.watch({ path: "/1", recursive: true, stream: true, since: 0, onEvent, onEnd: () => undefined });
  for (const more of [{}, { prevExist: true }, { prevValue: "v" }]) {
    const result = applyRequest(
      store,
      request({ path: "/1/a", expiration: NOW + 9n, refresh: true, ...more }),
      NOW,
    );
    expect(result).toMatchObject({ node: { value: "v" }, refresh: true });
  }
  expect(actions).toEqual([]);
  expect(outcome(store, { path: "/1/none", refresh: true })).toBe("keyNotFound");
});
