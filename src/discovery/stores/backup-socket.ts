/**
 * Lets `quorate backup` (registry-copy.ts) copy the registry while the service runs. The service holds the file alone,
 * so that nobody else can ask SQLite for it; but the file stands still while nothing is moved into it from the log. Over a
 * socket beside it the service says `still`; the other side copies the file and says `done`; and the service says `whole`,
 * if the file stood still all the time.
 */
import { chmodSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";
import type { SqliteRegistry } from "./sqlite.ts";

/** A copy that takes longer is given up: the log grows with each registration meanwhile. */
const HELD_MS_MAX = 600_000;
const OWNER_ONLY = 0o600;

export interface BackupDoor {
  /** Copies under way are given up. */
  close(): Promise<void>;
}

/** @param registry The registry's file. */
export function backupSocketOf(registry: string): string {
  return join(dirname(registry), "backup.sock");
}

/** Where no socket can be made, the log says so, and the service goes on without. */
export async function openBackupDoor(
  store: Pick<SqliteRegistry, "holdFile">,
  registry: string,
  logger: Logger,
): Promise<BackupDoor> {
  const path = backupSocketOf(registry);
  let current: Socket | undefined;
  const server = createServer((socket) => {
    socket.on("error", () => {});
    if (current !== undefined) {
      socket.end("another backup is under way\n");
      return;
    }
    current = socket;
    let release: () => void;
    try {
      release = store.holdFile();
    } catch (error) {
      current = undefined;
      logger.error("the registry cannot be copied", { error });
      socket.end(`${messageOf(error)}\n`);
      return;
    }
    socket.setTimeout(HELD_MS_MAX, () => {
      logger.warn("a backup took too long and was given up", { "limit-ms": HELD_MS_MAX });
      socket.destroy();
    });
    socket.once("data", () => socket.end("whole\n"));
    socket.once("close", () => {
      release();
      current = undefined;
    });
    socket.write("still\n");
  });
  // Of a service that was killed; ours is the only one, as it has the registry.
  rmSync(path, { force: true });
  const error = await listen(server, path);
  if (error !== undefined) {
    logger.warn("the registry can only be backed up while the service is stopped", { path, error });
    return { close: () => Promise.resolve() };
  }
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        current?.destroy();
      }),
  };
}

/** @returns why it does not. */
function listen(server: Server, path: string): Promise<Error | undefined> {
  return new Promise((resolve) => {
    server.once("error", resolve);
    server.listen(path, () => {
      chmodSync(path, OWNER_ONLY);
      resolve(undefined);
    });
  });
}
