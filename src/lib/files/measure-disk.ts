/** The size and the free space of a file system. */
import { type StatsFs, statfsSync } from "node:fs";

/**
 * Returns undefined if the file system does not reveal its size. It then reports zero blocks, as FUSE does by default.
 * @throws the error of statfs.
 */
export function measureDisk(folder: string): { freeBytes: number; totalBytes: number } | undefined {
  // Blocks are counted in `frsize`. `bsize` is the best size for a transfer, which is 256 times as much on virtiofs, but
  // Node 26.0 has nothing else.
  const { bavail, blocks, bsize, frsize }: StatsFs & { frsize?: number } = statfsSync(folder);
  const blockBytes = frsize || bsize;
  return blocks === 0 ? undefined : { freeBytes: bavail * blockBytes, totalBytes: blocks * blockBytes };
}
