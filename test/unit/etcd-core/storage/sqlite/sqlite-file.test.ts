import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { wrapSqliteError } from "#etcd-core/storage/sqlite/sqlite-failure.ts";
import {
  configureLoader,
  configureWriter,
  createFile,
  openFile,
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
