import { appendFileSync, closeSync, existsSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { GrowingFile } from "#etcd-core/storage/sqlite/growing-file.ts";
import { createSnapFolder } from "../support/files.ts";

const HALF = 512 * 1024;

async function startFile() {
  const path = join(createSnapFolder(), "copy");
  writeFileSync(path, Buffer.alloc(HALF, 1));
  const descriptor = openSync(path, "a");
  onTestFinished(() => closeSync(descriptor));
  const file = new GrowingFile(path);
  await file.advance({ size: 2 * HALF, written: HALF });
  return { path, descriptor, file, chunks: file.read() };
}

test("a growing file loses its name at once, and is read only as far as it has been written", async () => {
  const { path, descriptor, file, chunks } = await startFile();
  expect(existsSync(path)).toBe(false);
  expect((await chunks.next()).value).toHaveLength(HALF);
  const rest = Array.fromAsync(chunks);
  expect(await Promise.race([rest, delay(20, "waiting")])).toBe("waiting");
  appendFileSync(descriptor, Buffer.alloc(HALF, 2));
  await file.advance({ size: 2 * HALF, written: 2 * HALF });
  expect(Buffer.concat(await rest).equals(Buffer.alloc(HALF, 2))).toBe(true);
});

test("a reader that waits for a growing file gets the writer's error", async () => {
  const { file, chunks } = await startFile();
  await chunks.next();
  const error = new Error("the disk is full");
  const [read] = await Promise.allSettled([chunks.next(), file.fail(error)]);
  expect(read).toEqual({ status: "rejected", reason: error });
});
