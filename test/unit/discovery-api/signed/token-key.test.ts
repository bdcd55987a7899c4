import { expect, test } from "vitest";
import { TokenKey } from "#discovery-api/signed/token-key.ts";

const SECRET = "ab".repeat(32);

test.for([SECRET.slice(1), `${SECRET}a`, `X${SECRET.slice(1)}`, `${SECRET.slice(1)}X`])(
  "the damaged secret %s is rejected, and the error does not quote it",
  (secret) => {
    const error = { code: "bad_secret", message: expect.not.stringContaining("abab") as string };
    expect(() => new TokenKey(secret)).toThrow(expect.objectContaining(error));
  },
);

test("a revealed secret gives the same token again, and every new key has a token of its own", () => {
  const key = new TokenKey();
  expect(new TokenKey(key.reveal()).token).toBe(key.token);
  expect(new TokenKey().token).not.toBe(key.token);
});
