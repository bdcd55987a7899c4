import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { deriveFoundingToken } from "#discovery-api/signed/founding-token.ts";

test("founders of any version derive the same cluster token from their nonces, in any order", () => {
  const digest = createHash("sha256").update("aabb").digest("hex").slice(0, 32);
  expect(deriveFoundingToken("token", [{ nonce: "bb" }, { nonce: "aa" }])).toBe(`token-${digest}`);
});
