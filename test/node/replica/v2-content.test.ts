import { expect, test } from "vitest";
import { refuseV2Content } from "#node/replica/v2-content.ts";

const file = { Path: "/x", Value: "1", Children: null };
const saved = (children: object): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ Root: { Path: "/", Children: children }, CurrentVersion: 2 }));
const cluster = { Path: "/0", Children: { members: { Path: "/0/members", Children: {} }, version: file } };

test.each([
  ["nothing but the cluster", { 0: cluster, 1: { Path: "/1", Children: {} } }],
  ["hidden keys", { 0: cluster, 1: { Path: "/1", Children: { _x: file } } }],
  ["no folder for keys", { 0: cluster }],
])("%s is fine", (_what, children) => {
  expect(() => refuseV2Content(saved(children), "gone")).not.toThrow();
});

test.each([
  ["a key", { 0: cluster, 1: { Path: "/1", Children: { x: file } } }],
  ["an empty folder", { 0: cluster, 1: { Path: "/1", Children: { x: { Path: "/1/x", Children: {} } } } }],
  [
    "users of the v2 API",
    { 0: cluster, 1: { Path: "/1", Children: {} }, 2: { Path: "/2", Children: { users: {} } } },
  ],
])("%s is refused, with what to do", (_what, children) => {
  expect(() => refuseV2Content(saved(children), "write-only")).toThrow(
    /^detected disallowed custom content in v2store for stage --v2-deprecation=write-only; start with --v2-deprecation=not-yet/,
  );
});
