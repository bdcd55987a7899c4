/** Folders and bbolt files, for tests. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { write } from "./key-values.ts";

/** Creates a `member/snap` folder that is deleted when the test ends. */
export function createSnapFolder(): string {
  const root = mkdtempSync(join(tmpdir(), "quorate-backend-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = join(root, "snap");
  mkdirSync(folder);
  return folder;
}

/** Fills a backend with `filling`, and returns it as a bbolt file. */
export async function buildBboltFile(filling: (backend: Backend) => void): Promise<Buffer> {
  const backend = new MemoryBackend();
  filling(backend);
  const { chunks } = await backend.takeView().streamBboltFile();
  const gathered: Uint8Array[] = [];
  for await (const chunk of chunks) gathered.push(chunk);
  return Buffer.concat(gathered);
}

/** Returns a function that puts the revisions up to `last`, and commits them at the log index `index`. */
export function fill(last: number, index: number): (backend: Backend) => void {
  return (backend) => {
    for (let main = 2; main <= last; main += 1) write(backend, main, 0);
    backend.put("lease", "\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0007", Buffer.from("lease"));
    backend.setConsistentIndex(index, 3);
  };
}

export async function writeBbolt(path: string, filling: (backend: Backend) => void): Promise<void> {
  writeFileSync(path, await buildBboltFile(filling));
}
