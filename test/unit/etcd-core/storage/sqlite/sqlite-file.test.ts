import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { wrapSqliteError } from "#etcd-core/storage/sqlite/sqlite-failure.ts";
import {
  configureLoader,
  configureWriter,
  createFile,
  openFile,
  readSqlite,
} from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { createSnapFolder } from "../support/files.ts";

// After a crash, such a file would make the database unreadable for the agent, which only reads.
test("neither a bulk load nor the first writer of a database creates a journal file", () => {
  const path = join(createSnapFolder(), "v3.sqlite");
  // SQLite cannot create its journal here, so any attempt fails.
  symlinkSync("missing/journal", `${path}-journal`);
  createFile(path);
  const loader = openFile(path, "write");
  configureLoader(loader);
  loader.exec("INSERT INTO item VALUES ('meta', x'00', x'00')");
  loader.close();
  const writer = openFile(path, "write");
  configureWriter(writer, true);
  expect(writer.pragma("journal_mode", { simple: true })).toBe("wal");
  writer.close();
});

test("a read error advises a restart, then a replacement, and a restore only without a quorum", () => {
  const error = wrapSqliteError("db", Object.assign(new Error("failed"), { code: "SQLITE_CORRUPT" }));
  expect(String(error)).toMatch(/restart the member; .* remove this member .* lost its quorum, restore/);
});

test("slices stay small and skip nothing when the values suddenly grow and rows have been deleted", () => {
  const path = join(createSnapFolder(), "v3.sqlite");
  createFile(path);
  const lengths = Array.from({ length: 900 }, (_, at) => (at >= 700 && at % 3 !== 0 ? 20_000 + at : at % 50));
  const db = openFile(path, "write");
  const insert = db.prepare("INSERT INTO revision VALUES (?, ?, 0, 0, ?)");
  db.transaction(() => {
    for (const [at, length] of lengths.entries()) insert.run(at * at, at + 2, Buffer.alloc(length, at));
  })();
  db.close();
  readSqlite(path, (file) => {
    const read = Array.from(file.revisions(0, "borrowed"), ({ value }, at) =>
      Buffer.alloc(lengths[at] ?? 0, at).equals(value),
    );
    expect(read).toEqual(lengths.map(() => true));
    expect(Array.from(file.revisionSizes(), ({ valueBytes }) => valueBytes)).toEqual(lengths);
  });
  const { buffers } = readSqlite(path, (file) => file.readSliceFrom({ main: 600, sub: 0 }));
  expect(buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(1024 * 1024);
});
