/**
 * Real power cuts at every step of one run. A copy of the loop device has exactly what ext4 has written out so far, and
 * mounting the copy replays its journal as a boot does.
 */
import { execFileSync } from "node:child_process";
import { closeSync, fsyncSync, mkdirSync, openSync, readdirSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import type { Storage } from "#test/support/crash-at-every-step.ts";
import { watchOperations } from "#test/support/folder-storage.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";
import type { Loss, PowerCutDisk } from "#test/support/power-cuts/expect-durable.ts";

/** These options take away the favours with which ext4 hides a missing sync. */
export const UNFORGIVING = [
  // The journal is committed only for a sync, instead of every five seconds.
  "commit=600",
  // A commit does not wait for the contents of files.
  "data=writeback",
  // Nor does a rename that replaces a file.
  "noauto_da_alloc",
  // This only saves time. The cuts never lose what has reached the image, so flushing the image would change nothing.
  "nobarrier",
];

const FOLDER = "files";
/** The mount is in a namespace of its own, so that it disappears with this script. */
const READ_IMAGE = `set -e
mkdir "$0.mount"
mount -t ext4 -o loop,nobarrier "$0" "$0.mount"
cp -a "$0.mount/${FOLDER}" "$1"`;

export async function openExt4Disk(context: TestContext, loss: Loss): Promise<PowerCutDisk> {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "32m", UNFORGIVING);
  const folder = join(disk.dir, FOLDER);
  mkdirSync(folder);
  return {
    folder,
    async openStorage() {
      await lab.ok("sync", ["--file-system", folder]);
      return createStorage(disk, loss);
    },
  };
}

/** Writes all names to the device, but no contents, because ext4 has one journal for all files. */
export function commitJournal(disk: LoopDisk): void {
  const descriptor = openSync(join(disk.dir, "unrelated"), "a");
  writeSync(descriptor, ".");
  fsyncSync(descriptor);
  closeSync(descriptor);
}

function createStorage(disk: LoopDisk, loss: Loss): Storage<string> {
  const folder = join(disk.dir, FOLDER);
  let isCutting = false;
  let cuts = 0;
  let names: readonly string[] = [];
  let writes: number | undefined;
  return {
    freeze() {
      isCutting = true;
      names = listNames(folder);
      if (loss === "contents") commitJournal(disk);
      cuts += 1;
      const image = `${disk.image}.${cuts}`;
      // Another thread may be writing, and the copy must show the device at one moment.
      do {
        writes = disk.countWrites();
        execFileSync("cp", ["--sparse=always", disk.image, image]);
      } while (writes === undefined || writes !== disk.countWrites());
      isCutting = false;
      return () => {
        execFileSync("unshare", ["--mount", "sh", "-c", READ_IMAGE, image, `${image}.files`]);
        rmSync(image);
        return `${image}.files`;
      };
    },
    watch: (onChange) =>
      watchOperations(() => {
        if (isCutting) return;
        const now = listNames(folder);
        const isRenamed = loss === "contents" && now.join() !== names.join();
        if (isRenamed || disk.countWrites() !== writes) onChange(`with the files ${now.join(", ")}`);
      }),
    discard: (copy) => rmSync(copy, { recursive: true }),
  };
}

function listNames(folder: string): string[] {
  try {
    return readdirSync(folder, { recursive: true, encoding: "utf8" }).toSorted();
  } catch (error) {
    // Another thread has just renamed a folder.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return listNames(folder);
    throw error;
  }
}
