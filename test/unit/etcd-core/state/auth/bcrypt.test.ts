import { expect, test } from "vitest";
import {
  hashPassword,
  hashPasswordAsync,
  isValidBcryptCost,
  verifyPassword,
} from "#etcd-core/state/auth/bcrypt.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";

test("a bcrypt hash has Go's $2a$ prefix, the given cost and a unique salt", async () => {
  const one = hashPassword("päss", 4);
  const other = hashPassword("päss", 4);
  expect(one).toMatch(/^\$2a\$04\$.{53}$/);
  expect(one).not.toBe(other);
  expect(await verifyPassword("päss", one)).toBe(true);
  expect(await verifyPassword("pass", one)).toBe(false);
});

test("a password may contain bytes that are not valid UTF-8", async () => {
  const [one, other] = ["70ff", "70fe"].map((hex) => decodeRawText(Buffer.from(hex, "hex")));
  const hash = hashPassword(one ?? "", 4);
  expect(await verifyPassword(one ?? "", hash)).toBe(true);
  expect(await verifyPassword(other ?? "", hash)).toBe(false);
  expect(await verifyPassword("p\ufffd", hash)).toBe(false);
});

test("valid bcrypt costs are the integers 4 to 31, as in Go", () => {
  expect([3, 4, 10, 31, 32, 4.5].map(isValidBcryptCost)).toEqual([false, true, true, true, false, false]);
});

test("a hash from the thread pool has Go's prefix and matches only its password", async () => {
  const hash = await hashPasswordAsync("päss", 4);
  expect(hash).toMatch(/^\$2a\$04\$/);
  expect([await verifyPassword("päss", hash), await verifyPassword("", hash)]).toEqual([true, false]);
});

test("no password matches an empty or invalid hash", async () => {
  for (const hash of ["", "secret", "$2a$04$short"])
    expect([await verifyPassword("", hash), await verifyPassword(hash, hash)]).toEqual([false, false]);
});
