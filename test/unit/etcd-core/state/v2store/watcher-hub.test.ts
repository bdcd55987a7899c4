/** Cases that the transcripts lack: how a watch ends, and what a reader may do inside its callback. */

import { describe, expect, test } from "vitest";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { V2Watch, WatchRequest } from "#etcd-core/state/v2store/watcher-hub.ts";

const FOREVER = { expiration: undefined, refresh: false };

interface RecordedWatch {
  readonly lines: string[];
  readonly watch: V2Watch;
}

function watch(store: TreeStore, request: Partial<WatchRequest>): RecordedWatch {
  const lines: string[] = [];
  const begun = store.watch({
    path: "/1",
    recursive: true,
    stream: true,
    since: 0,
    onEvent: ({ action, node }) => lines.push(`${action} ${node.key} ${node.modifiedIndex}`),
    onEnd: (reason) => lines.push(`end ${reason}`),
    ...request,
  });
  if (begun instanceof V2Error) throw new Error(`refused: ${begun.cause}`);
  return { lines, watch: begun };
}

const put = (store: TreeStore, key: string): unknown => store.set(`/1/${key}`, false, "", FOREVER, 0n);

describe("a v2 watch", () => {
  test("that does not stream ends after one event, even one from the history", () => {
    const store = new TreeStore();
    const first = watch(store, { stream: false });
    put(store, "a");
    put(store, "b");
    expect(first.lines).toEqual(["set /1/a 1", "end done"]);
    const late = watch(store, { stream: false, since: 2 });
    expect(late.lines).toEqual(["set /1/b 2", "end done"]);
    expect([late.watch.startIndex, store.metrics.watchers]).toEqual([2, 0]);
  });

  test("that streams continues after events from the history, which etcd's does not", () => {
    const store = new TreeStore();
    for (const key of ["a", "b", "c"]) put(store, key);
    const { lines } = watch(store, { since: 2 });
    put(store, "d");
    expect(lines).toEqual(["set /1/b 2", "set /1/c 3", "set /1/d 4"]);
  });

  test("from a future index waits for that index", () => {
    const store = new TreeStore();
    const { lines } = watch(store, { since: 3 });
    for (const key of ["a", "b", "c"]) put(store, key);
    expect(lines).toEqual(["set /1/c 3"]);
  });

  test("that is cancelled receives nothing more, not even the end", () => {
    const store = new TreeStore();
    const recorded = watch(store, {});
    put(store, "a");
    recorded.watch.cancel();
    recorded.watch.cancel();
    put(store, "b");
    store.recover(new TreeStore().save());
    expect([recorded.lines, store.metrics.watchers]).toEqual([["set /1/a 1"], 0]);
  });

  test("ends when the store is replaced by a saved one", () => {
    const store = new TreeStore();
    const one = watch(store, {});
    const other = watch(store, { path: "/1/x", stream: false });
    store.recover(new TreeStore().save());
    put(store, "x");
    expect([one.lines, other.lines]).toEqual([["end recovered"], ["end recovered"]]);
    expect(store.metrics.watchers).toBe(0);
  });

  test("is rejected if its index was cleared from the history", () => {
    const store = new TreeStore();
    for (let n = 0; n < 1010; n += 1) put(store, "a");
    const rejected = store.watch({
      path: "/1/a",
      recursive: false,
      stream: false,
      since: 10,
      onEvent: () => undefined,
      onEnd: () => undefined,
    });
    expect(rejected).toEqual(
      new V2Error("eventIndexCleared", "the requested history has been cleared [11/10]", 1010),
    );
  });
});

describe("a v2 watch callback", () => {
  test("sees the completed change, and can watch again without receiving it twice", () => {
    const store = new TreeStore();
    const lines: string[] = [];
    const again = (): void => {
      store.watch({
        path: "/1/a",
        recursive: false,
        stream: false,
        since: 0,
        onEvent: ({ node }) => {
          lines.push(`${node.modifiedIndex} of ${store.index}`);
          again();
        },
        onEnd: () => undefined,
      });
    };
    again();
    put(store, "a");
    put(store, "a");
    store.update("/1/a", "x", FOREVER, 0n);
    expect(lines).toEqual(["1 of 1", "2 of 2", "3 of 3"]);
  });

  test("may cancel another watch that is about to be notified", () => {
    const store = new TreeStore();
    const others: V2Watch[] = [];
    watch(store, { onEvent: () => others.forEach((other) => other.cancel()) });
    const other = watch(store, {});
    others.push(other.watch);
    put(store, "a");
    expect(other.lines).toEqual([]);
  });

  test("may write, and other watches get the events in order", () => {
    const store = new TreeStore();
    watch(store, { path: "/1/a", stream: false, onEvent: () => put(store, "b") });
    const { lines } = watch(store, {});
    put(store, "a");
    expect(lines).toEqual(["set /1/a 1", "set /1/b 2"]);
  });
});
