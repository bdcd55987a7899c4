/** The store contract on SQLite. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { describeStoreContract } from "#test/unit/discovery/support/store-contract.ts";

describeStoreContract("sqlite", async () => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-test-"));
  return {
    open: () => openSqliteRegistry(join(folder, "registry.db")),
    destroy: () => rm(folder, { recursive: true, force: true }),
  };
});
