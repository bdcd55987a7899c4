/**
 * Lets `quorate registry backup` (sqlite-backup.ts) copy the registry while the service holds SQLite's exclusive lock.
 *
 * 1. The client connects to a Unix socket. The service suspends checkpoints and sends `still`.
 * 2. The client copies the file, which now cannot change, and sends `done`.
 * 3. The service confirms with `whole` that checkpoints were suspended the entire time.
 *
 * Once the backup is in its final place, the client connects again and sends `saved TIME`. The service confirms with `recorded`.
 * `quorate registry reopen` sends `reopen HASH|all` in the same way, and gets `reopened COUNT`.
 */

import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname, join } from "node:path";
import type { Logger } from "pino";
import { LAST_BACKUP } from "#discovery/rules/admin/activity.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { type ShortPath, shortenSocketPath } from "#lib/files/socket-file.ts";
import { setPaused } from "../pause-tokens.ts";
import { tryChmod } from "./sqlite-file.ts";
import type { SqliteRegistry } from "./sqlite-registry.ts";

/** A slower backup is aborted, because the WAL grows while checkpoints are suspended. */
const HELD_MS_MAX = 600_000;
const OWNER_ONLY = 0o600;

type Store = Pick<SqliteRegistry, "holdFile" | "changeActivity" | "readPage" | "update">;

export interface BackupSocket {
  /** Aborts any running backup. */
  close(): Promise<void>;
}

/** @param registry The path of the registry file. */
export function getBackupSocketPath(registry: string): string {
  return join(dirname(registry), "backup.sock");
}

/**
 * Listens for backups. If the socket cannot be created, this logs a warning and the service runs without online
 * backups.
 */
export async function openBackupSocket(
  store: Store,
  registry: string,
  logger: Logger,
): Promise<BackupSocket> {
  const path = getBackupSocketPath(registry);
  let current: { readonly socket: Socket; readonly end: () => void } | undefined;
  const server = createServer((socket) => {
    socket.on("error", () => {});
    if (current !== undefined) {
      socket.end("another backup is under way\n");
      return;
    }
    let release: () => void;
    try {
      release = store.holdFile();
    } catch (error) {
      logger.error({ error }, "the registry cannot be copied");
      socket.end(`${getErrorMessage(error)}\n`);
      return;
    }
    socket.setTimeout(HELD_MS_MAX, () => {
      logger.warn({ "limit-ms": HELD_MS_MAX }, "a backup timed out and was canceled");
      socket.destroy();
    });
    const end = (): void => {
      if (current?.socket !== socket) return;
      current = undefined;
      release();
    };
    current = { socket, end };
    socket.once("close", end).once("data", (request) => {
      // The next backup may connect before this socket has closed.
      end();
      void answer(store, String(request))
        .catch(getErrorMessage)
        .then((line) => socket.end(`${line}\n`, () => socket.destroy()));
    });
    socket.write("still\n");
  });
  // We hold the registry's lock, so an existing socket was left by a killed process.
  rmSync(path, { force: true });
  let short: ShortPath | undefined;
  try {
    short = shortenSocketPath(path);
    await once(server.listen(short.path), "listening");
  } catch (error) {
    short?.release();
    logger.warn({ path, error }, "the registry can only be backed up while the service is stopped");
    return { close: () => Promise.resolve() };
  }
  server.once("close", short.release);
  tryChmod(path, OWNER_ONLY);
  // A failed accept affects only that backup.
  server.on("error", (error) => logger.warn({ error }, "a backup could not connect"));
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        current?.socket.destroy();
        // The store may close before the socket does.
        current?.end();
      }),
  };
}

async function answer(store: Store, request: string): Promise<string> {
  const hash = /^reopen (\w+)\n/.exec(request)?.[1];
  if (hash !== undefined)
    return `reopened ${await setPaused(store, false, hash === "all" ? undefined : hash)}`;
  const time = /^saved (\d{1,15})\n/.exec(request)?.[1];
  if (time === undefined) return "whole";
  await store.changeActivity(LAST_BACKUP, () => ({ time: Number(time) }));
  return "recorded";
}
