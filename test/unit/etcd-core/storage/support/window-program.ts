/**
 * Writes to a backend until it is killed or the disk is full, and prints the indexes that become durable. Entry `n`
 * puts revision `n` and deletes revision `n - WINDOW`, so the consistent index determines which revisions must exist.
 *
 * The window reuses the space that it frees, so it may never notice a full disk. After SIGUSR2 each entry also adds a
 * value that is never deleted.
 *
 * With a third argument, the program kills itself as soon as the entry with that index is durable.
 */
import { mkdirSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { setImmediate } from "node:timers/promises";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { openBackend } from "#etcd-core/storage/open-backend.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { write } from "./key-values.ts";
import { findWindowViolation, WINDOW } from "./window.ts";

// This program is killed, so it would otherwise strip its types again at every start.
flushCompileCache();

const [folder = "", valueBytes = "200", lastIndex] = process.argv.slice(2);
const value = "v".repeat(Number(valueBytes));
let isGrowing = false;
process.on("SIGUSR2", () => (isGrowing = true));

mkdirSync(folder, { recursive: true });
const backend: Backend = await openBackend(
  { folder, logger: silentLogger },
  { isNew: false, snapshotIndex: 0 },
);
const stopped = new AbortController();
async function reportFailure(): Promise<void> {
  const { code, message } = await backend.failed;
  console.log(`failed ${code} ${message}`);
  stopped.abort();
}
void reportFailure();
console.log(`opened ${backend.consistentIndex}`);
console.log(findWindowViolation(backend) ?? "intact");

async function reportDurable(): Promise<void> {
  console.log(`durable ${await backend.makeDurable()}`);
}

for (let index = Math.max(1, backend.consistentIndex) + 1; !stopped.signal.aborted; index += 1) {
  write(backend, index, 0, value);
  if (index - WINDOW > 1) backend.deleteRevisions([{ main: index - WINDOW, sub: 0 }]);
  backend.put("lease", "\u0001", Buffer.from(`${index}`));
  if (isGrowing) backend.put("lease", `ballast ${index}`, Buffer.from(value));
  backend.setConsistentIndex(index, 1);
  if (index === Number(lastIndex)) {
    await backend.makeDurable();
    process.kill(process.pid, "SIGKILL");
  }
  if (index % 37 === 0) backend.commit();
  if (index % 211 === 0) reportDurable().catch(() => {});
  if (index % 701 === 0) backend.defragment().catch(() => {});
  if (index % 20 === 0) await setImmediate();
}
await backend.close();
