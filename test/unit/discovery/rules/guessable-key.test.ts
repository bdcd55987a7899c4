/** Random keys in the usual formats pass. test/unit/discovery/http/idempotency.test.ts has the keys that do not. */
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { isGuessable } from "#discovery/rules/guessable-key.ts";

const toUuid = (bytes: Buffer): string =>
  bytes.toString("hex").replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, "$1-$2-4$3-8$4-$5");

test.each<[string, (bytes: Buffer) => string]>([
  ["hex", (bytes) => bytes.toString("hex", 0, 16)],
  ["a UUID", toUuid],
  ["a name and a UUID", (bytes) => `prod-etcd-${toUuid(bytes)}`],
  ["base64", (bytes) => bytes.toString("base64", 0, 24)],
  ["nanoid's alphabet", (bytes) => bytes.toString("base64url", 0, 24)],
  ["lower-case letters", (bytes) => String.fromCodePoint(...bytes.map((byte) => 97 + (byte % 26)))],
])("a random key as %s is not guessable", (_format, encode) => {
  const keys = Array.from({ length: 2000 }, (_, seed) => encode(hash("sha256", String(seed), "buffer")));
  expect(keys.filter(isGuessable)).toEqual([]);
});
