import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openAuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";

function openWithFlag(flag: string): {
  readonly kinds: readonly string[];
  readonly warnings: readonly string[];
} {
  const warnings: string[] = [];
  const { simple, jwt } = openAuthTokens(flag, 300, (fields, message) => {
    warnings.push(`${message} ${JSON.stringify(fields)}`);
  });
  return { kinds: [...(simple ? ["simple"] : []), ...(jwt ? ["jwt"] : [])], warnings };
}

test("--auth-token selects the token type, and warns of simple tokens and unknown JWT options", () => {
  const secret = join(mkdtempSync(join(tmpdir(), "quorate-tokens-")), "secret");
  writeFileSync(secret, "secret");
  expect(openWithFlag("simple")).toEqual({
    kinds: ["simple"],
    warnings: ["simple token is not cryptographically signed {}"],
  });
  expect(openWithFlag("")).toEqual({ kinds: [], warnings: [] });
  expect(openWithFlag(`jwt,sign-method=HS256,priv-key=${secret}`)).toEqual({ kinds: ["jwt"], warnings: [] });
  expect(openWithFlag(`jwt,sign-method=HS256,priv-key=${secret},colour=red`)).toEqual({
    kinds: ["jwt"],
    warnings: ['unknown JWT options {"keys":["colour"]}'],
  });
});

test("--auth-token-ttl gives the lifetime of a simple token in seconds", () => {
  const { simple } = openAuthTokens("simple", 2, () => {});
  simple?.assign("alice", "a.1", 0);
  expect(simple?.findUser("a.1", 1999)).toBe("alice");
  expect(simple?.findUser("a.1", 3999)).toBeUndefined();
});
