/**
 * A folder as the storage of `crashAtEveryStep`. Every file operation and SQLite transaction of this thread that
 * changes the folder is a step. A copy has what a killed process leaves behind, which includes unsynced writes.
 */
import { createHook } from "node:async_hooks";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname, join, relative } from "node:path";
import { isDeepStrictEqual } from "node:util";
import Database from "better-sqlite3";
import type { Storage } from "./crash-at-every-step.ts";
import { createTemporaryFolder } from "./temporary-folder.ts";

interface FileImage {
  readonly bytes: Buffer;
  readonly mode: number;
}

/** The files and folders by their relative path. */
export type FolderImage = ReadonlyMap<string, FileImage | "folder">;

/** Returns the storage for a folder. Each copy is the path of a new folder. */
export function createFolderStorage(folder: string): Storage<string> {
  let isReading = false;
  let last: FolderImage = new Map();
  const read = (): FolderImage => {
    isReading = true;
    try {
      return readSettled(folder);
    } finally {
      isReading = false;
    }
  };
  return {
    freeze() {
      const image = read();
      last = image;
      return () => writeCopy(image);
    },
    watch: (onChange) =>
      watchOperations(() => {
        if (isReading) return;
        const changes = describeChanges(last, read());
        if (changes.length > 0) onChange(changes.join(", "));
      }),
    discard: (copy) => fs.rmSync(copy, { recursive: true, force: true }),
  };
}

const SYNC_WRITES = [
  "appendFileSync",
  "copyFileSync",
  "fdatasyncSync",
  "fsyncSync",
  "ftruncateSync",
  "linkSync",
  "mkdirSync",
  "mkdtempSync",
  "openSync",
  "renameSync",
  "rmdirSync",
  "rmSync",
  "truncateSync",
  "unlinkSync",
  "writeFileSync",
  "writeSync",
  "writevSync",
];

/**
 * Calls `after` whenever an operation may have changed a file, before the operation's caller continues. Returns a
 * function that stops watching.
 */
export function watchOperations(after: () => void): () => void {
  // A hook also sees the functions that a module has passed to `promisify` long before the test.
  const requests = new Set<number>();
  const hook = createHook({
    init(id, type) {
      if (type.startsWith("FSREQ")) requests.add(id);
    },
    before(id) {
      if (requests.delete(id)) after();
    },
  });
  const afterTransaction = (caller: Database.Database | Database.Statement): void => {
    const database = "database" in caller ? caller.database : caller;
    if (!database.inTransaction) after();
  };
  const probe = new Database(":memory:");
  const statements: object = Object.getPrototypeOf(probe.prepare("SELECT 1"));
  probe.close();
  const restorers = [
    ...SYNC_WRITES.map((name) => hookMethod(fs, name, after)),
    ...["exec", "pragma", "close"].map((name) => hookMethod(Database.prototype, name, afterTransaction)),
    hookMethod(statements, "run", afterTransaction),
  ];
  syncBuiltinESMExports();
  hook.enable();
  return () => {
    hook.disable();
    for (const restore of restorers) restore();
    syncBuiltinESMExports();
  };
}

/** Makes a method call `after` with its receiver whenever it returns. @returns a function that restores the method. */
function hookMethod(owner: object, name: string, after: (receiver: never) => void): () => void {
  const original: (...args: unknown[]) => unknown = Reflect.get(owner, name);
  Reflect.set(owner, name, function followed(this: never, ...args: unknown[]) {
    const result = original.apply(this, args);
    after(this);
    return result;
  });
  return () => Reflect.set(owner, name, original);
}

export function describeChanges(before: FolderImage, now: FolderImage): string[] {
  const removed = [...before.keys()].filter((path) => !now.has(path));
  const written = [...now.keys()].filter((path) => !isDeepStrictEqual(before.get(path), now.get(path)));
  return [
    ...removed.map((path) => `removed ${path}`),
    ...written.map((path) => `${before.has(path) ? "changed" : "created"} ${path}`),
  ];
}

/**
 * Reads the folder until two readings agree, because another thread may be writing. The folder was then really in that
 * state at one moment.
 */
function readSettled(folder: string): FolderImage {
  for (let before: FolderImage | undefined; ;) {
    try {
      const now = readFolder(folder);
      if (before !== undefined && describeChanges(before, now).length === 0) return now;
      before = now;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || !fs.existsSync(folder)) throw error;
    }
  }
}

function readFolder(folder: string): FolderImage {
  const image = new Map<string, FileImage | "folder">();
  for (const entry of fs.readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isDirectory()) image.set(relative(folder, path), "folder");
    // SQLite rebuilds its shared memory after a crash, and even a reader changes it.
    else if (entry.isFile() && !entry.name.endsWith("-shm"))
      image.set(relative(folder, path), { bytes: fs.readFileSync(path), mode: fs.statSync(path).mode });
  }
  return image;
}

export function writeCopy(image: FolderImage): string {
  const copy = createTemporaryFolder();
  for (const [name, file] of image) {
    const path = join(copy, name);
    fs.mkdirSync(file === "folder" ? path : dirname(path), { recursive: true });
    if (file === "folder") continue;
    fs.writeFileSync(path, file.bytes, { mode: file.mode });
  }
  return copy;
}
