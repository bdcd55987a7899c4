/**
 * A disk that promises no more than POSIX does: a file's contents are durable once the file is synced, and its name
 * once its folder is. That is stricter than ext4, whose journal lets one sync cover other files' names.
 *
 * It sees only the syncs that JavaScript makes on this thread, and none of SQLite's own.
 */
import fs from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { vi } from "vitest";
import type { Storage } from "../crash-at-every-step.ts";
import { describeChanges, type FolderImage, watchOperations, writeCopy } from "../folder-storage.ts";
import { createTemporaryFolder } from "../temporary-folder.ts";
import type { Loss, PowerCutDisk } from "./expect-durable.ts";

/** Only the unused space of a log's segment lies beyond this size, and reading all 64 MB of it would be slow. */
const FILE_BYTES_MAX = 256 * 1024;
/**
 * Node passes every ordinary `stat` result through one shared buffer. A step can come between an asynchronous `stat` and
 * its callback, and must not overwrite that result.
 */
const BIGINT = { bigint: true } as const;

interface Entry {
  readonly parent: Inode;
  readonly name: string;
}

interface Inode {
  /** Keeps the file system from giving the inode's number to another file. */
  readonly descriptor: number;
  readonly stats: fs.BigIntStats;
  entry?: Entry | undefined;
  durableEntry?: Entry | undefined;
  durableBytes: Buffer;
}

export function openModelDisk(loss: Loss): PowerCutDisk {
  const folder = fs.realpathSync(createTemporaryFolder());
  return {
    folder,
    async openStorage() {
      const handle = await open(folder);
      await handle.close();
      return createStorage(new SyncedFiles(folder), loss, Object.getPrototypeOf(handle));
    },
  };
}

function createStorage(files: SyncedFiles, loss: Loss, handles: FileHandle): Storage<string> {
  let last = files.cutPower(loss);
  return {
    freeze() {
      const image = last;
      return () => writeCopy(image);
    },
    watch(onChange) {
      let isReading = false;
      const withoutSteps = <T>(read: () => T): T => {
        isReading = true;
        try {
          return read();
        } finally {
          isReading = false;
        }
      };
      const afterOperation = (): void => {
        if (isReading) return;
        const before = last;
        last = withoutSteps(() => files.cutPower(loss));
        const changes = describeChanges(before, last);
        if (changes.length > 0) onChange(changes.join(", "));
      };
      const restoreSyncs = replaceSyncs(handles, (descriptor) => {
        const finish = withoutSteps(() => files.beginSync(descriptor));
        return () => {
          finish();
          afterOperation();
        };
      });
      const stopWatching = watchOperations(afterOperation);
      return () => {
        stopWatching();
        restoreSyncs();
        files.close();
      };
    },
    discard: (copy) => fs.rmSync(copy, { recursive: true, force: true }),
  };
}

/**
 * Replaces every way to sync a file. An asynchronous sync finishes in a later turn, so that a caller who does not wait
 * for it is noticed.
 * @returns a function that restores them.
 */
function replaceSyncs(handles: FileHandle, begin: (descriptor: number) => () => void): () => void {
  const syncNow = (descriptor: number): void => begin(descriptor)();
  const syncLater = (descriptor: number, done: fs.NoParamCallback): void => {
    const finish = begin(descriptor);
    setImmediate(() => {
      finish();
      done(null);
    });
  };
  const spies = [
    vi.spyOn(fs, "fsyncSync").mockImplementation(syncNow),
    vi.spyOn(fs, "fdatasyncSync").mockImplementation(syncNow),
    vi.spyOn(fs, "fsync").mockImplementation(syncLater),
    vi.spyOn(fs, "fdatasync").mockImplementation(syncLater),
    vi.spyOn(handles, "sync").mockImplementation(function sync(this: FileHandle) {
      return new Promise((resolve) => syncLater(this.fd, () => resolve()));
    }),
  ];
  syncBuiltinESMExports();
  return () => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  };
}

/** The durable state of the files in a folder. At first, everything is. */
class SyncedFiles {
  readonly #folder: string;
  readonly #inodes = new Map<bigint, Inode>();
  readonly #root: Inode;

  constructor(folder: string) {
    this.#folder = folder;
    this.#root = this.#track(folder);
    this.#scan();
    for (const inode of this.#inodes.values()) {
      inode.durableEntry = inode.entry;
      if (inode.stats.isFile()) inode.durableBytes = readBytes(inode);
    }
  }

  /** Returns a function that makes the present state of a file or a folder durable. */
  beginSync(descriptor: number): () => void {
    this.#scan();
    const synced = this.#inodes.get(fs.fstatSync(descriptor, BIGINT).ino);
    if (synced?.stats.isFile()) {
      const bytes = readBytes(synced);
      return () => {
        synced.durableBytes = bytes;
      };
    }
    // A rename is atomic, so a sync of either folder covers it.
    const moves = [...this.#inodes.values()]
      .filter(({ entry, durableEntry }) => synced && [entry?.parent, durableEntry?.parent].includes(synced))
      .map((inode) => ({ inode, entry: inode.entry }));
    return () => {
      for (const { inode, entry } of moves) inode.durableEntry = entry;
    };
  }

  /** Returns what a power cut would leave now. */
  cutPower(loss: Loss): FolderImage {
    for (const descriptor of listWriteThrough(this.#folder)) this.beginSync(descriptor)();
    this.#scan();
    const list = (parent: Inode, folder: string): [string, Inode][] =>
      [...this.#inodes.values()].flatMap((inode) => {
        const entry = loss === "everything" ? inode.durableEntry : inode.entry;
        if (entry?.parent !== parent) return [];
        const path = join(folder, entry.name);
        return [[path, inode], ...list(inode, path)];
      });
    return new Map(
      list(this.#root, "").map(([path, { stats, durableBytes }]) => [
        path,
        stats.isFile() ? { bytes: durableBytes, mode: Number(stats.mode) } : "folder",
      ]),
    );
  }

  close(): void {
    for (const { descriptor } of this.#inodes.values()) fs.closeSync(descriptor);
  }

  /** Finds out where each file is now. It starts again if another thread renames or removes one meanwhile. */
  #scan(): void {
    for (const inode of this.#inodes.values()) inode.entry = undefined;
    try {
      for (const { parentPath, name } of fs.readdirSync(this.#folder, {
        recursive: true,
        withFileTypes: true,
      }))
        this.#track(join(parentPath, name)).entry = { parent: this.#track(parentPath), name };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      this.#scan();
    }
  }

  #track(path: string): Inode {
    const known = this.#inodes.get(fs.statSync(path, BIGINT).ino);
    if (known !== undefined) return known;
    const descriptor = fs.openSync(path, "r");
    const inode = { descriptor, stats: fs.fstatSync(descriptor, BIGINT), durableBytes: Buffer.alloc(0) };
    this.#inodes.set(inode.stats.ino, inode);
    return inode;
  }
}

function readBytes({ descriptor }: Inode): Buffer {
  const bytes = Buffer.alloc(Math.min(Number(fs.fstatSync(descriptor, BIGINT).size), FILE_BYTES_MAX));
  return bytes.subarray(0, fs.readSync(descriptor, bytes, 0, bytes.length, 0));
}

/** Returns the descriptors of the folder's files that were opened with O_DSYNC, which the log does only on Linux. */
function listWriteThrough(folder: string): number[] {
  if (process.platform !== "linux") return [];
  const isWriteThrough = (descriptor: string): boolean => {
    try {
      if (!fs.readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(folder)) return false;
      const [, flags = "0"] =
        /^flags:\s*(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${descriptor}`, "utf8")) ?? [];
      return (Number.parseInt(flags, 8) & fs.constants.O_DSYNC) !== 0;
    } catch {
      // The descriptor has just been closed, as that of the listing itself always has.
      return false;
    }
  };
  return fs.readdirSync("/proc/self/fd").filter(isWriteThrough).map(Number);
}
