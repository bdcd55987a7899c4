import { expect, test } from "vitest";
import { checkNoV2Content } from "#node/replica/v2-content.ts";

const file = { Path: "/x", Value: "1", Children: null };
const saved = (children: object): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ Root: { Path: "/", Children: children }, CurrentVersion: 2 }));
const cluster = { Path: "/0", Children: { members: { Path: "/0/members", Children: {} }, version: file } };

test.each([
  ["only cluster data", { 0: cluster, 1: { Path: "/1", Children: {} } }],
  ["hidden keys", { 0: cluster, 1: { Path: "/1", Children: { _x: file } } }],
  ["no key directory", { 0: cluster }],
])("--v2-deprecation=gone accepts a v2 store with %s", (_what, children) => {
  expect(() => checkNoV2Content(saved(children), "gone")).not.toThrow();
});

test.each([
  ["a key", { 0: cluster, 1: { Path: "/1", Children: { x: file } } }],
  ["an empty directory", { 0: cluster, 1: { Path: "/1", Children: { x: { Path: "/1/x", Children: {} } } } }],
  [
    "users of the v2 API",
    { 0: cluster, 1: { Path: "/1", Children: {} }, 2: { Path: "/2", Children: { users: {} } } },
  ],
])("--v2-deprecation=write-only rejects a v2 store with %s, and names the remedy", (_what, children) => {
  expect(() => checkNoV2Content(saved(children), "write-only")).toThrow(
    /^detected disallowed custom content in v2store for stage --v2-deprecation=write-only; start with --v2-deprecation=not-yet/,
  );
});
