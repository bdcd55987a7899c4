import { expect, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { tokenToV3Name, v3NameToToken } from "#discovery/rules/v3-name.ts";
import { TOKEN } from "../support/make.ts";

const SIGNED = "a".repeat(48);

test.for([
  [TOKEN, TOKEN],
  ["team/a", "_etcd/registry/team/a"],
  [`team/${SIGNED}`, `_etcd/registry/team/${SIGNED}`],
] as const)("the v3 name %s and the token %s map to each other", ([name, token]) => {
  expect([v3NameToToken(name), tokenToV3Name(token as Token)]).toEqual([token, name]);
});

test.for([SIGNED, `http:/host/${SIGNED}`, `https://host/base/${SIGNED}`])(
  "the v3 name %s means the signed token",
  (name) => expect(v3NameToToken(name)).toBe(SIGNED),
);

test("a join URL as a v3 name never becomes a custom token that stores the secret", () => {
  expect(v3NameToToken(`quorate:/${"5e".repeat(32)}@host`)).toBe("0".repeat(48));
});

test.for(["discovery/a", "_etcd/registry/", `_etcd/registry/${TOKEN}`, `_etcd/registry/${SIGNED}`, SIGNED])(
  "the token %s has no v3 name",
  (token) => expect(tokenToV3Name(token as Token)).toBeUndefined(),
);
