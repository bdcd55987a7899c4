import { expect, test } from "vitest";
import { parseTokenIndex, SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";

test("a simple token expires one TTL after its last use", () => {
  const tokens = new SimpleTokens(1000);
  tokens.assign("alice", "a.1", 0);
  expect(tokens.findUser("a.1", 999)).toBe("alice");
  expect(tokens.findUser("a.1", 1998)).toBe("alice");
  expect(tokens.findUser("a.1", 2998)).toBeUndefined();
  expect(tokens.findUser("b.1", 0)).toBeUndefined();
});

test("a token TTL of 0 means etcd's default of five minutes", () => {
  const tokens = new SimpleTokens(0);
  tokens.assign("alice", "a.1", 0);
  expect(tokens.findUser("a.1", 299_999)).toBe("alice");
  expect(tokens.findUser("a.1", 599_999)).toBeUndefined();
});

test("expired tokens are evicted when a new token is assigned", () => {
  const tokens = new SimpleTokens(1000);
  tokens.assign("alice", "a.1", 0);
  tokens.assign("bob", "b.2", 500);
  tokens.findUser("a.1", 900);
  tokens.assign("carol", "c.3", 1600);
  expect(tokens.size).toBe(2);
  expect(tokens.findUser("a.1", 1600)).toBe("alice");
});

test("forgetUser revokes one user's tokens, and forgetAll revokes all tokens", () => {
  const tokens = new SimpleTokens(1000);
  tokens.assign("alice", "a.1", 0);
  tokens.assign("alice", "a.2", 0);
  tokens.assign("bob", "b.3", 0);
  tokens.forgetUser("alice");
  expect([tokens.findUser("a.1", 0), tokens.findUser("a.2", 0), tokens.findUser("b.3", 0)]).toEqual([
    undefined,
    undefined,
    "bob",
  ]);
  tokens.forgetAll();
  expect(tokens.size).toBe(0);
});

test("the number of tokens is bounded, and the least recently used are evicted", () => {
  const tokens = new SimpleTokens(1000);
  tokens.assign("alice", "kept.0", 0);
  tokens.assign("alice", "gone.0", 0);
  tokens.findUser("kept.0", 0);
  for (let index = 2; index <= 100_000; index += 1) tokens.assign("bob", `b.${index}`, 0);
  expect(tokens.size).toBe(100_000);
  expect(tokens.findUser("gone.0", 0)).toBeUndefined();
  expect(tokens.findUser("kept.0", 0)).toBe("alice");
});

test("parseTokenIndex parses a token's log index, and rejects malformed tokens", () => {
  expect(parseTokenIndex("AbCd.17")).toBe(17);
  expect(parseTokenIndex(".0")).toBe(0);
  for (const none of ["", "abc", "abc.", "abc.x", "abc.-1", "a.b.1", "abc.1 ", "abc.99999999999999999999"]) {
    expect(parseTokenIndex(none)).toBeUndefined();
  }
});
