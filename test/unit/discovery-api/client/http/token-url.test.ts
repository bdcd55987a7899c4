import { expect, test } from "vitest";
import { buildTokenUrl, extractToken } from "#discovery-api/client/http/token-url.ts";

const MINTED = "0123456789abcdef".repeat(2);

test.for([
  [MINTED, `http://d/base/${MINTED}`],
  ["discovery/team a", "http://d/base/v2/keys/discovery/team%20a"],
] as const)("the token %j is served at %s, and is found in that URL again", ([token, url]) => {
  expect(buildTokenUrl("http://d/base/", token).href).toBe(url);
  expect(extractToken(`${url}/`)).toBe(token);
});

test("only a custom token is placed in the given folder", () => {
  expect(buildTokenUrl("http://d", "/a", "_etcd/registry/").pathname).toBe("/v2/keys/_etcd/registry/a");
  expect(buildTokenUrl("http://d", MINTED, "_etcd/registry/").pathname).toBe(`/${MINTED}`);
});
