/** Cases of rendering that the transcripts, which have etcd's exact responses, do not cover. */
import { expect, test } from "vitest";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import {
  PIECE_CHARACTERS,
  renderError,
  renderEvent,
  renderPieces,
  renderSavedEvent,
} from "#etcd-core/state/v2store/render.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";

const store = new TreeStore();
const NOW = 1_700_000_000_500_000_000n;

function set(path: string, expiration: bigint | undefined, refresh = false): Event {
  const event = store.set(path, false, "v", { expiration, refresh }, NOW);
  if (event instanceof V2Error) throw new Error(event.cause);
  return event;
}

test("an expiration is rendered without trailing zeros, and the TTL is rounded up", () => {
  expect(renderEvent(set("/1/a", NOW + 1_500_000_001n))).toBe(
    '{"action":"set","node":{"key":"/a","value":"v","expiration":"2023-11-14T22:13:22.000000001Z","ttl":2,' +
      '"modifiedIndex":1,"createdIndex":1}}',
  );
  expect(renderEvent(set("/1/b", NOW + 500_000_000n))).toContain(
    '"expiration":"2023-11-14T22:13:21Z","ttl":1',
  );
  expect(renderEvent(set("/1/c", NOW))).toContain('"expiration":"2023-11-14T22:13:20.5Z","modifiedIndex"');
  expect(renderEvent(set("/1/d", NOW - 1_500_000_000n))).toContain('"ttl":-1');
});

test("the root is rendered without a key or an index", () => {
  const root = new TreeStore().get("/1", false, false, NOW);
  expect(root instanceof V2Error ? "" : renderEvent(root)).toBe('{"action":"get","node":{"dir":true}}');
});

test("a saved event keeps its full key and its refresh flag", () => {
  set("/1/r", undefined);
  expect(renderSavedEvent(set("/1/r", NOW + 1_000_000_000n, true))).toMatch(
    /^\{"action":"set","node":\{"key":"\/1\/r".*"prevNode":\{"key":"\/1\/r".*\},"refresh":true\}$/,
  );
});

test("an error's cause is rendered without the /1 prefix, and omitted if empty", () => {
  expect(renderError(new V2Error("keyNotFound", "/1/a", 7))).toBe(
    '{"errorCode":100,"message":"Key not found","cause":"/a","index":7}',
  );
  expect(renderError(new V2Error("notFile", "/1", 7))).toBe(
    '{"errorCode":102,"message":"Not a file","index":7}',
  );
  expect(renderError(new V2Error("rootReadOnly", "/", 0))).toBe(
    '{"errorCode":107,"message":"Root is read only","cause":"/","index":0}',
  );
});

test("a tree 12,000 levels deep is rendered", () => {
  const deep = new TreeStore();
  const depth = 12_000;
  deep.set(`/1${"/d".repeat(depth)}`, false, "end", { expiration: undefined, refresh: false }, NOW);
  const all = deep.get("/1/d", true, true, NOW);
  if (all instanceof V2Error) throw new Error(all.cause);
  const text = renderEvent(all);
  expect(text.split('"nodes":[').length).toBe(depth);
  expect(text.split("}").length).toBe(text.split("{").length);
});

test("a listing rendered in pieces equals the listing rendered at once", () => {
  const many = new TreeStore();
  for (let i = 0; i < 2_000; i += 1)
    many.set(`/1/${i % 7}/${i}`, false, "v".repeat(100), { expiration: undefined, refresh: false }, NOW);
  for (const path of ["/1", "/1/3", "/1/3/3"]) {
    const found = many.get(path, true, true, NOW);
    if (found instanceof V2Error) throw new Error(found.cause);
    if (found.node.nodes === undefined) continue;
    const pieces = [...renderPieces(found)];
    expect(pieces.join("")).toBe(renderEvent(found));
    expect(pieces.slice(0, -1).every(({ length }) => length >= PIECE_CHARACTERS)).toBe(true);
    expect(pieces.length > 2).toBe(path === "/1");
  }
});

test.each(["<", "a😀", "\ud800<"])("a long value of %j is rendered in short pieces", (unit) => {
  const long = new TreeStore();
  const put = (): Event | V2Error =>
    long.set("/1/a", false, unit.repeat(100_000), { expiration: NOW * 2n, refresh: false }, NOW);
  for (const event of [put(), put(), long.get("/1", true, true, NOW)]) {
    if (event instanceof V2Error) throw new Error(event.cause);
    const pieces = [...renderPieces(event)];
    expect(pieces.join("") === renderEvent(event)).toBe(true);
    expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(3 * PIECE_CHARACTERS);
  }
});
