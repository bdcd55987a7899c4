/** Opens a SQLite registry for a service or a copy. */
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import { planMemory } from "#discovery/config/memory-plan.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { isDiskFault } from "../store.ts";
import { openRegistryFile, toEnvironmentError } from "./sqlite-file.ts";
import { SqliteRegistry } from "./sqlite-registry.ts";

/**
 * Opens or creates the registry file and migrates it to the newest schema. On a full disk, an existing registry still
 * opens, because clusters depend on its DNS names. Its changes and `checkWritable` fail until there is room.
 * @throws EnvironmentError registry_in_use, registry_newer, registry_foreign, registry_not_a_database,
 *   registry_corrupt, registry_unfinished, registry_read_only, registry_unwritable, disk_full, disk_error.
 */
export async function openSqliteRegistry(
  path: string,
  logger: Logger = silentLogger,
  cacheBytes = planMemory().tokenCacheBytes,
): Promise<SqliteRegistry> {
  let db: Database.Database | undefined;
  try {
    db = await openRegistryFile(path, logger);
    const registry = new SqliteRegistry(db, logger.child({ caller: "discovery/registry" }), cacheBytes);
    await registry.checkWritable().catch((error: unknown) => {
      if (!isDiskFault(error)) throw error;
      logger.error({ error }, "the registry cannot be written, so the service only answers reads for now");
    });
    return registry;
  } catch (error) {
    db?.close();
    throw toEnvironmentError(error, path);
  }
}
