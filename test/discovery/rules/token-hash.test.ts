import { expect, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { TOKEN } from "../support/make.ts";

test("a token's hash has 12 hex digits, is deterministic, and is not a part of the token", () => {
  expect(tokenHash(TOKEN)).toMatch(/^[0-9a-f]{12}$/);
  expect(tokenHash(TOKEN)).toBe(tokenHash(TOKEN));
  expect(tokenHash(`${TOKEN}0` as Token)).not.toBe(tokenHash(TOKEN));
  expect(TOKEN).not.toContain(tokenHash(TOKEN).slice(0, 4));
});
