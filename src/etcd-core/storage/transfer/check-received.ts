/** Checks an SQLite file from another member. It is only accepted if this version of quorate could have written it. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import Database from "better-sqlite3";
import { EnvironmentError, getErrorCode, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { isUpgraded, locateSibling, NO_DEBUGGER_FLAG, withCompileCache } from "#lib/start-thread.ts";
import { BUCKETS, type RevisionId } from "../backend.ts";
import { readFileConsistentIndex } from "../consistent-index.ts";
import { compareRevisions } from "../revision-key.ts";
import { FileContents, initializeFile, PAGE_BYTES } from "../sqlite/sqlite-file.ts";
import { hasOneSchemaPage, isStandalone, SQLITE_HEADER_BYTES } from "./file-header.ts";

export interface ReceivedFile {
  readonly path: string;
  /** The index of the snapshot that the file came with. */
  readonly index: number;
}

/** A check is ended when it needs more. Time is counted on the CPU, so that a slow disk or a busy machine cannot end it. */
interface CheckLimits {
  readonly cpuSeconds: number;
  readonly memoryMib: number;
}

export interface CheckRequest {
  readonly file: ReceivedFile;
  readonly limits: CheckLimits;
}

export interface CheckVerdict {
  readonly defect: string | undefined;
}

const CPU_SECONDS_MIN = 10;
/** A valid file of a million tiny rows needs 0.07 seconds for each MiB on a slow core, and larger rows need less. */
const CPU_SECONDS_PER_MIB = 1;
/** A check reads one row at a time, so the file's size does not matter. */
const MEMORY_MIB_MAX = 512;

const SETTINGS = ["application_id", "user_version", "page_size", "encoding", "auto_vacuum"];
/** The limit is far above the number of our tables and indexes. */
const SCHEMA = "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY name LIMIT 100";

/** JavaScript must be able to represent each number, also after a scan has doubled `sub`. */
const INVALID_REVISION = `SELECT 1 FROM revision WHERE number NOT BETWEEN 1 AND ${2 ** 52}
  OR main NOT BETWEEN 0 AND ${Number.MAX_SAFE_INTEGER} OR sub NOT BETWEEN 0 AND ${2 ** 52 - 1}
  OR tombstone NOT IN (0, 1)`;
const INVALID_ITEM = `SELECT 1 FROM item WHERE length(key) = 0 OR bucket NOT IN (${BUCKETS.map(() => "?").join()})`;

/**
 * Checks the whole file without changing it, in a child process.
 * @throws RefusedError database_invalid; EnvironmentError database_unchecked, or a system error.
 */
export async function checkReceived(file: ReceivedFile, limits = chooseLimits(file)): Promise<void> {
  const subject = `the database received with the snapshot at index ${file.index}`;
  // The sender asks again before its next attempt, and is then told to send bbolt.
  if (isUpgraded())
    throw new EnvironmentError("database_unchecked", `cannot check ${subject}, because quorate was upgraded`);
  const child = fork(locateSibling(import.meta.url, "check-process"), [JSON.stringify({ file, limits })], {
    execArgv: [NO_DEBUGGER_FLAG],
    env: withCompileCache(process.env),
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  let verdict: CheckVerdict | undefined;
  child.once("message", (message: CheckVerdict) => {
    verdict = message;
    child.kill("SIGKILL");
  });
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  if (verdict === undefined)
    throw new EnvironmentError(
      "database_unchecked",
      `the check of ${subject} ended with ${signal ?? `exit code ${code}`}`,
    );
  if (verdict.defect !== undefined)
    throw new RefusedError("database_invalid", `${subject} ${verdict.defect}`);
}

function chooseLimits({ path }: ReceivedFile): CheckLimits {
  const sizeMib = statSync(path).size / 2 ** 20;
  return {
    cpuSeconds: CPU_SECONDS_MIN + Math.floor(sizeMib * CPU_SECONDS_PER_MIB),
    memoryMib: MEMORY_MIB_MAX,
  };
}

/**
 * The work of `checkReceived`, on the calling thread. Returns the end of the error message, such as "has an invalid
 * item", or undefined if the file is valid.
 */
export function findDefect(file: ReceivedFile): string | undefined {
  const header = readHeader(file.path);
  if (!isStandalone(header) || !hasOneSchemaPage(header)) return "has an unexpected header";
  const db = new Database(file.path, { readonly: true, fileMustExist: true });
  try {
    // SQLite recommends both for files from elsewhere (https://sqlite.org/security.html).
    db.pragma("trusted_schema = OFF");
    db.pragma("cell_size_check = ON");
    db.exec("BEGIN");
    return findStructureDefect(db, file) ?? findContentDefect(db, file);
  } catch (error) {
    if (!getErrorCode(error).startsWith("SQLITE_")) throw error;
    return `cannot be read: ${getErrorMessage(error)}`;
  } finally {
    db.close();
  }
}

function findStructureDefect(db: Database.Database, { path }: ReceivedFile): string | undefined {
  // The schema comes first, because every other query could run a view or an expression from the file.
  if (!isDeepStrictEqual(describeSchema(db), describeOwnSchema())) return "has an unexpected schema";
  const bytes = Number(db.pragma("page_count", { simple: true })) * PAGE_BYTES;
  const { size } = statSync(path);
  if (size !== bytes) return `has ${size} bytes instead of ${bytes}`;
  const verdict = String(db.pragma("integrity_check(1)", { simple: true }));
  return verdict === "ok" ? undefined : `is damaged: ${verdict.replaceAll("\n", " ")}`;
}

function findContentDefect(db: Database.Database, { path, index }: ReceivedFile): string | undefined {
  const contents = new FileContents(db, path);
  const held = readFileConsistentIndex(contents);
  if (held < index) return `is at entry ${held}`;
  if (db.prepare(INVALID_ITEM).get(...BUCKETS) !== undefined) return "has an invalid item";
  if (db.prepare(INVALID_REVISION).get() !== undefined) return "has an invalid revision";
  let last: RevisionId = { main: 0, sub: 0 };
  for (const revision of contents.revisionSizes()) {
    if (compareRevisions(last, revision) >= 0)
      return `has the revision ${revision.main}/${revision.sub} after ${last.main}/${last.sub}`;
    last = revision;
  }
  return undefined;
}

function describeSchema(db: Database.Database): unknown[] {
  return [...SETTINGS.map((name) => db.pragma(name, { simple: true })), ...db.prepare(SCHEMA).all()];
}

function describeOwnSchema(): unknown[] {
  const db = new Database(":memory:");
  try {
    initializeFile(db);
    return describeSchema(db);
  } finally {
    db.close();
  }
}

function readHeader(path: string): Uint8Array {
  const header = new Uint8Array(SQLITE_HEADER_BYTES);
  const descriptor = openSync(path, "r");
  try {
    readSync(descriptor, header);
    return header;
  } finally {
    closeSync(descriptor);
  }
}
