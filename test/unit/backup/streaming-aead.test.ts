import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { decrypt, encrypt } from "#backup/streaming-aead.ts";
import { collectBytes } from "./memory-destination.ts";

const KEY = Buffer.alloc(32, 7);
const SEGMENT = 1024 * 1024;
/** How many bytes of plain text fit in the first segment, and in each later segment. */
const FIRST = SEGMENT - 56;
const LATER = SEGMENT - 16;

test.for([
  [0, 1],
  [1, 1],
  [FIRST, 1],
  [FIRST + 1, 2],
  [FIRST + LATER, 2],
  [FIRST + LATER + 1, 3],
] as const)("a stream of %i bytes is encrypted in %i segments, and decrypted", async ([bytes, segments]) => {
  const plain = randomBytes(bytes);
  const sealed = await collectBytes(encrypt(KEY, "name", [plain]));
  expect(sealed).toHaveLength(40 + bytes + 16 * segments);
  const opened = await collectBytes(decrypt(KEY, "name", [sealed.subarray(0, 41), sealed.subarray(41)]));
  expect(opened.equals(plain)).toBe(true);
});

test("decryption rejects missing, repeated, reordered and foreign segments, and another key or name", async () => {
  const plain = Buffer.alloc(FIRST + 3 * LATER);
  const split = async (): Promise<Record<"a" | "b" | "c" | "d", Buffer>> => {
    const sealed = await collectBytes(encrypt(KEY, "name", [plain]));
    const at = (index: number): Buffer => sealed.subarray(index * SEGMENT, (index + 1) * SEGMENT);
    return { a: at(0), b: at(1), c: at(2), d: at(3) };
  };
  const { a, b, c, d } = await split();
  const other = await split();
  const streams = [[], [a.subarray(0, 40)], [a], [a, b, c], [a, c, d], [a, c, b, d], [a, b, c, d, d]];
  for (const opened of [
    ...[...streams, [a, other.b, c, d], [a, b, c, d, Buffer.of(0)]].map((each) => decrypt(KEY, "name", each)),
    decrypt(KEY, "other", [a, b, c, d]),
    decrypt(Buffer.alloc(32), "name", [a, b, c, d]),
  ])
    await expect(collectBytes(opened)).rejects.toMatchObject({ code: "backup_damaged" });
  expect((await collectBytes(decrypt(KEY, "name", [a, b, c, d]))).equals(plain)).toBe(true);
});

test("decryption rejects a changed first byte, which no tag covers", async () => {
  const sealed = await collectBytes(encrypt(KEY, "name", [Buffer.of(1)]));
  const opened = decrypt(KEY, "name", [sealed.fill(41, 0, 1)]);
  await expect(collectBytes(opened)).rejects.toMatchObject({ code: "backup_damaged" });
});
