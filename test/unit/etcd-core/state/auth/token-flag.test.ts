import { expect, test } from "vitest";
import { parseTokenFlag } from "#etcd-core/state/auth/token-flag.ts";

test("--auth-token=simple ignores its options, and an empty value disables tokens", () => {
  expect(parseTokenFlag("simple")).toEqual({ type: "simple" });
  expect(parseTokenFlag("simple,ttl=5m")).toEqual({ type: "simple" });
  expect(parseTokenFlag("")).toEqual({ type: "none" });
});

test("--auth-token=jwt parses its options, defaults the TTL and reports unknown options", () => {
  expect(parseTokenFlag("jwt,pub-key=a.pub,priv-key=a,sign-method=RS256,ttl=1h30m,colour=red")).toEqual({
    type: "jwt",
    signMethod: "RS256",
    publicKeyFile: "a.pub",
    privateKeyFile: "a",
    ttlMs: 5_400_000,
    unknown: ["colour"],
  });
  expect(parseTokenFlag("jwt,sign-method=HS512,ttl=")).toMatchObject({ ttlMs: 300_000, publicKeyFile: "" });
});

test.each([
  ["jwt", '"" is not a valid sign-method'],
  ["jwt,sign-method=none", '"none" is not a valid sign-method'],
  ["jwt,sign-method=RS256,ttl=soon", 'time: invalid duration "soon"'],
  ["jwt,sign-method", '"sign-method" is not NAME=VALUE'],
  ["jwt,sign-method=RS256=ES256", "is not NAME=VALUE"],
  ["jwt,ttl=1m,ttl=2m", '"ttl" is given twice'],
  ["simple,", '"" is not NAME=VALUE'],
  ["Simple", '"Simple" is not simple or jwt'],
])("--auth-token=%s is rejected with etcd's message and the reason", (flag, why) => {
  expect(() => parseTokenFlag(flag)).toThrow(`auth: invalid auth options: --auth-token ${flag}: `);
  expect(() => parseTokenFlag(flag)).toThrow(why);
});
