/** A crafted SQLite file from a peer cannot keep its check running. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { createFile, PAGE_BYTES } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { checkReceived } from "#etcd-core/storage/transfer/check-received.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const BRANCHES = 400;
const LEVELS = 6;

/** An interior page of a table whose branches all lead to one page (https://sqlite.org/fileformat.html, section 1.6). */
function buildInteriorPage(child: number): Buffer {
  const page = Buffer.alloc(PAGE_BYTES);
  const cell = PAGE_BYTES - 8;
  page[0] = 0x05;
  page.writeUInt16BE(BRANCHES, 3);
  page.writeUInt16BE(cell, 5);
  page.writeUInt32BE(child, 8);
  for (let branch = 0; branch < BRANCHES; branch += 1) page.writeUInt16BE(cell, 12 + 2 * branch);
  page.writeUInt32BE(child, cell);
  return page;
}

/** Creates a file whose `sqlite_stat1` has 400^6 rows. SQLite reads that table before it runs any query. */
function createEndlessFile(): string {
  const path = join(createTemporaryFolder(), "received");
  createFile(path);
  const db = new Database(path);
  db.exec("ANALYZE; INSERT INTO sqlite_stat1 VALUES ('item', 'item', '1')");
  const root = Number(
    db.prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'sqlite_stat1'").pluck().get(),
  );
  db.close();

  const bytes = readFileSync(path);
  const firstAdded = bytes.length / PAGE_BYTES + 1;
  const rootPage = bytes.subarray((root - 1) * PAGE_BYTES, root * PAGE_BYTES);
  const leaf = Buffer.from(rootPage);
  buildInteriorPage(firstAdded).copy(rootPage);
  const below = Array.from({ length: LEVELS - 1 }, (_, level) => buildInteriorPage(firstAdded + level + 1));
  const crafted = Buffer.concat([bytes, ...below, leaf]);
  crafted.writeUInt32BE(crafted.length / PAGE_BYTES, 28);
  writeFileSync(path, crafted);
  return path;
}

test.for([
  [{ cpuSeconds: 2, memoryMib: 512 }, "within 2 seconds of CPU time"],
  [{ cpuSeconds: 600, memoryMib: 1 }, "with 1 MiB of memory"],
] as const)("a check that would never end is cut off at the limits %j", async ([limits, reason]) => {
  const path = createEndlessFile();
  await expect(checkReceived({ path, index: 1 }, limits)).rejects.toMatchObject({
    code: "database_invalid",
    message: expect.stringContaining(`cannot be checked ${reason}`),
  });
  expect(execFileSync("ps", ["-A", "-ww", "-o", "args"], { encoding: "utf8" })).not.toContain(path);
});
