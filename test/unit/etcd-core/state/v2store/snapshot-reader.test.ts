/**
 * Reads v2 stores that real etcd members saved (`fixtures`, extracted from their `.snap` files), as well as unusual and
 * invalid ones.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { decodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { renderEvent } from "#etcd-core/state/v2store/render.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";

const NOW = 1_700_000_000_000_000_000n;

function recoverStore(json: string | Uint8Array): TreeStore {
  const store = new TreeStore();
  store.recover(typeof json === "string" ? utf8Encode(json) : json);
  return store;
}

function listing(store: TreeStore, path: string): string {
  const result = store.get(path, true, true, NOW);
  return result instanceof V2Error ? result.name : renderEvent(result);
}

describe.each(["3.4.23", "3.5.16"])("a v2 store saved by etcd %s", (version) => {
  const file = join(import.meta.dirname, `fixtures/etcd-${version}.snap`);
  const { data } = decodeSnapFile(readFileSync(file));

  test("is saved again byte for byte", () => {
    expect(utf8Decode(recoverStore(data).save())).toBe(utf8Decode(data));
  });

  test("is recovered with its keys, TTLs and event history", () => {
    const store = recoverStore(data);
    expect(listing(store, "/1/dir/_hidden")).toContain('"key":"/dir/_hidden/x","value":"2"');
    expect(listing(store, "/1/queue")).toContain('"key":"/queue/00000000000000000011"');
    expect(store.hasTtlKeys).toBe(true);
    const received: string[] = [];
    store.watch({
      path: "/1/a",
      recursive: false,
      stream: true,
      since: 4,
      onEvent: ({ action }) => received.push(action),
      onEnd: () => undefined,
    });
    expect(received).toEqual(["set", "set", "compareAndSwap", "compareAndDelete"]);
    store.deleteExpired(1_900_000_000_000_000_000n);
    expect(store.hasTtlKeys).toBe(false);
    expect(listing(store, "/1/dir/ttl")).toBe("keyNotFound");
  });

  test("continues from its index", () => {
    const store = recoverStore(data);
    const before = store.index;
    store.set("/1/new", false, "", { expiration: undefined, refresh: false }, NOW);
    expect([before > 20, store.index - before]).toEqual([true, 1]);
  });
});

const FILE =
  '{"Path":"/1/a","CreatedIndex":4,"ModifiedIndex":5,"ExpireTime":"0001-01-01T00:00:00Z","Value":"v","Children":null}';
const dir = (name: string, children: string): string =>
  `{"Path":"/${name}","CreatedIndex":0,"ModifiedIndex":0,"ExpireTime":"0001-01-01T00:00:00Z","Value":"","Children":{${children}}}`;
const root = (children: string): string => dir("", `"0":${dir("0", "")},"1":${dir("1", children)}`);

describe("a v2 store written by another tool", () => {
  test("may lack history and statistics", () => {
    const store = recoverStore(`{"Root":${root(`"a":${FILE}`)},"CurrentIndex":9,"CurrentVersion":2}`);
    expect(listing(store, "/1/a")).toBe(
      '{"action":"get","node":{"key":"/a","value":"v","modifiedIndex":5,"createdIndex":4}}',
    );
    expect(store.index).toBe(9);
    expect(store.renderStats()).toContain('"setsSuccess":0');
  });

  test("may have fields in another order, unknown ones, and times of any zone", () => {
    const file =
      '{ "Children" : null, "Value":"v", "More":{"a":[1,{"b":"}"}]}, "ExpireTime":"2033-05-18T05:33:20.5+02:00" }';
    const store = recoverStore(
      `{"CurrentIndex":9,"Later":[{}],"Root":{"Children":{"1":{"Children":{"a":${file}},"Path":"/1"}}}}`,
    );
    expect(listing(store, "/1/a")).toContain('"expiration":"2033-05-18T03:33:20.5Z"');
  });

  test("may have an event history of another capacity, which is converted to 1000", () => {
    const event = (index: number): string =>
      `{"action":"set","node":{"key":"/1/a","value":"v","modifiedIndex":${index},"createdIndex":1}}`;
    const history = (events: string, size: number, front: number, capacity: number): string =>
      `{"Root":${root("")},"CurrentIndex":9,"WatcherHub":{"EventHistory":{"Queue":{"Events":[${events}],"Size":${size},` +
      `"Front":${front},"Back":0,"Capacity":${capacity}},"StartIndex":7,"LastIndex":9}}}`;
    const short = recoverStore(history([9, 7, 8].map(event).join(","), 3, 1, 3));
    const received: number[] = [];
    short.watch({
      path: "/1/a",
      recursive: false,
      stream: true,
      since: 7,
      onEvent: ({ node }) => received.push(node.modifiedIndex),
      onEnd: () => undefined,
    });
    expect(received).toEqual([7, 8, 9]);
    expect(JSON.parse(utf8Decode(short.save()))).toMatchObject({
      WatcherHub: { EventHistory: { Queue: { Size: 3, Front: 0, Back: 3, Capacity: 1000 } } },
    });
  });

  test.each(["__proto__", "constructor", "\ufeff"])("may have a directory named %j", (name) => {
    const store = recoverStore(`{"Root":${root(`"${name}":${dir("", `"a":${FILE}`)}`)},"CurrentIndex":9}`);
    expect(listing(store, `/1/${name}/a`)).toContain('"value":"v"');
  });

  test("may be 12,000 levels deep", () => {
    const depth = 12_000;
    const json = `{"Root":${'{"Children":{"d":'.repeat(depth)}${FILE}${"}}".repeat(depth)},"CurrentIndex":1}`;
    expect(listing(recoverStore(json), "/d".repeat(depth))).toContain('"value":"v"');
  });
});

describe("recovering an invalid v2 store", () => {
  test.each([
    ["empty input", "", "Unexpected end of JSON input"],
    ["a document without Root", "{}", "it has no Root"],
    ["a file as root", `{"Root":${FILE},"CurrentIndex":1}`, "its Root is a file"],
    ["a missing index", `{"Root":${root("")}}`, "it has no CurrentIndex"],
    ["an unsupported version", '{"CurrentVersion":3}', "its version is 3, but only 2 is supported"],
    ["truncated input", `{"Root":${root("")},"CurrentIn`, "Unexpected end of JSON input"],
    ["trailing data", `{"Root":${root("")},"CurrentIndex":1}{}`, "after JSON"],
    ["a bad time", `{"Root":{"ExpireTime":"tomorrow"}}`, '"tomorrow" is not a valid time'],
    ["an impossible day", `{"Root":{"ExpireTime":"2026-02-30T00:00:00Z"}}`, "is not a valid time"],
    ["an index too big", '{"CurrentIndex":9007199254740992}', "a number below 2^53"],
    [
      "an unknown action",
      '{"WatcherHub":{"EventHistory":{"Queue":{"Events":[{"action":"eat"}]}}}}',
      '"eat" is not a valid action',
    ],
    [
      "an event without a node",
      '{"WatcherHub":{"EventHistory":{"Queue":{"Events":[{"action":"set"}]}}}}',
      "an event has no action or no node",
    ],
  ])("rejects %s and keeps the current keys", (_, json, reason) => {
    const store = new TreeStore();
    store.set("/1/kept", false, "", { expiration: undefined, refresh: false }, NOW);
    const recover = (): void => store.recover(utf8Encode(json));
    expect(recover).toThrow(RefusedError);
    expect(recover).toThrow(reason);
    expect(listing(store, "/1/kept")).toContain('"key":"/kept"');
  });
});
