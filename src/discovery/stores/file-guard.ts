/** Detects a registry that was deleted or replaced while it is open. SQLite would keep writing to the unlinked files. */
import { realpathSync, statSync } from "node:fs";
import { StoreError } from "../store.ts";

/**
 * Remembers which files the open registry consists of.
 * @returns a check that throws a StoreError while a restart would not find those files.
 */
export function guardFiles(path: string): () => void {
  const files = [path, `${realpathSync(path)}-wal`].map((file) => ({ file, identity: identityOf(file) }));
  return () => {
    if (files.every(({ file, identity }) => identityOf(file) === identity)) return;
    throw new StoreError(
      "registry_replaced",
      path,
      "its files were deleted or replaced while the service was running; move them back, or stop the service and restore a backup",
    );
  };
}

function identityOf(file: string): string | undefined {
  const stats = statSync(file, { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.dev}:${stats.ino}`;
}
