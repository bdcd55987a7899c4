/** A copy of the registry in one file of its own: of a service that runs, through backup-socket.ts, or of one that does not. */
import { constants, existsSync, statSync } from "node:fs";
import { copyFile, open, rename, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import Database from "better-sqlite3";
import { EnvironmentError, RefusedError, UsageError } from "../../lib/errors.ts";
import { syncDirectory } from "../../lib/sync-directory.ts";
import { backupSocketOf } from "./backup-socket.ts";
import { refuseForeign } from "./migrations.ts";
import { toEnvironmentError } from "./sqlite-errors.ts";
import { checkSound } from "./sqlite-file.ts";

/**
 * What begins with a copy goes on so many events later, as the service may have given as many indexes since. Secondaries
 * would take a serial that went back for the old one, and not notice what is new; they take one for later that is less than
 * 2^31 ahead (RFC 1982 §3.2).
 */
const LEAP = 1_000_000_000;

export interface RegistryCopy {
  readonly clusters: number;
  readonly members: number;
}

/**
 * Makes `target` a copy of the registry as it is now, or leaves it as it was.
 * @throws EnvironmentError, RefusedError registry_missing, UsageError for the registry as its own copy.
 */
export async function copyRegistry(registry: string, target: string): Promise<RegistryCopy> {
  if (!existsSync(registry))
    throw new RefusedError("registry_missing", `there is no registry ${registry}; --data names its folder`);
  // A service that runs would go on in the old file, which nobody finds again.
  if (existsSync(target) && isSameFile(registry, target))
    throw new UsageError(`${target} is the registry itself; name another file for its copy`);
  const part = `${target}.part`;
  // With what SQLite has written beside it: what a killed copy left would be rolled back into this one.
  const clear = (): Promise<unknown> =>
    Promise.all(["", "-journal", "-wal", "-shm"].map((end) => rm(part + end, { force: true })));
  try {
    await clear();
    // Tells at once where nothing can be written; only its owner may read it.
    await (await open(part, "w", 0o600)).close();
    const service = await connected(backupSocketOf(registry));
    if (service === undefined) await copyAtRest(registry, part);
    else await copyHeld(service, registry, part);
    const copy = finish(part);
    await sync(part);
    await rename(part, target);
    await syncDirectory(dirname(target));
    return copy;
  } catch (error) {
    if (error instanceof Error && "syscall" in error)
      throw new EnvironmentError("backup_failed", `cannot copy ${registry} to ${target}: ${error.message}`, {
        cause: error,
      });
    throw error;
  } finally {
    await clear().catch(() => {});
  }
}

function isSameFile(one: string, other: string): boolean {
  const [a, b] = [statSync(one), statSync(other)];
  return a.ino === b.ino && a.dev === b.dev;
}

/** @returns undefined where no service runs. */
function connected(path: string): Promise<Socket | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect(path, () => resolve(socket));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT" || error.code === "ECONNREFUSED") resolve(undefined);
      else reject(error);
    });
  });
}

/** @throws EnvironmentError backup_failed */
async function copyHeld(service: Socket, registry: string, part: string): Promise<void> {
  const lines = createInterface({ input: service })[Symbol.asyncIterator]();
  const expectLine = async (wanted: string): Promise<void> => {
    const { value = "the service stopped, or gave the copy up; try again" } = (await lines.next()) as {
      value?: string;
    };
    if (value !== wanted)
      throw new EnvironmentError("backup_failed", `registry ${registry}: no backup was made: ${value}`);
  };
  try {
    await expectLine("still");
    // Where the file system can, the two share what is in them.
    await copyFile(registry, part, constants.COPYFILE_FICLONE);
    service.write("done\n");
    await expectLine("whole");
  } finally {
    service.destroy();
  }
}

async function copyAtRest(registry: string, part: string): Promise<void> {
  try {
    const db = new Database(registry, { fileMustExist: true });
    try {
      // No service may start on it meanwhile.
      db.pragma("locking_mode = EXCLUSIVE");
      refuseForeign(db, registry);
      await db.backup(part);
    } finally {
      db.close();
    }
  } catch (error) {
    throw toEnvironmentError(error, registry);
  }
}

/** Makes it a file that stands alone, and looks whether it can be restored. */
function finish(part: string): RegistryCopy {
  try {
    const db = new Database(part, { fileMustExist: true });
    try {
      refuseForeign(db, part);
      db.pragma("journal_mode = DELETE");
      checkSound(db, part, Number.POSITIVE_INFINITY);
      db.prepare("UPDATE registry SET last_index = last_index + ?").run(LEAP);
      return db
        .prepare<[], RegistryCopy>(
          "SELECT (SELECT count(*) FROM clusters WHERE gone_at IS NULL) AS clusters, (SELECT count(*) FROM members) AS members",
        )
        .get() as RegistryCopy;
    } finally {
      db.close();
    }
  } catch (error) {
    throw toEnvironmentError(error, part);
  }
}

async function sync(path: string): Promise<void> {
  const file = await open(path, "r+");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
