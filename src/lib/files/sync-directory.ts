import { closeSync, fdatasync, fsync, fsyncSync, openSync } from "node:fs";
import { open } from "node:fs/promises";
import { promisify } from "node:util";

/**
 * Flushes a file to disk. It replaces `FileHandle.sync`, which always throws under Yarn's Plug'n'Play. Wait for it
 * before you close the file, because `FileHandle.close` only waits for the handle's own methods.
 */
export const syncDescriptor = (fd: number): Promise<void> => promisify(fsync)(fd);
/** Replaces `FileHandle.datasync`, for the same reason. */
export const syncDescriptorData = (fd: number): Promise<void> => promisify(fdatasync)(fd);

/** Makes the creation, renaming and removal of a directory's entries durable. */
export async function syncDirectory(directory: string): Promise<void> {
  const handle = await open(directory, "r");
  try {
    await syncDescriptor(handle.fd);
  } finally {
    await handle.close();
  }
}

/** Makes a file or a directory durable, and blocks until that is done. */
export function syncPath(path: string): void {
  const handle = openSync(path, "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
