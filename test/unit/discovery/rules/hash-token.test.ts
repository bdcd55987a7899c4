import { expect, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { TOKEN } from "../support/make.ts";

test("a token's hash has 12 hex digits, is deterministic, and is not a part of the token", () => {
  expect(hashToken(TOKEN)).toMatch(/^[0-9a-f]{12}$/);
  expect(hashToken(TOKEN)).toBe(hashToken(TOKEN));
  expect(hashToken(`${TOKEN}0` as Token)).not.toBe(hashToken(TOKEN));
  expect(TOKEN).not.toContain(hashToken(TOKEN).slice(0, 4));
});
