/** An SQLite registry as the source or the target of a copy. */

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { getCluster } from "#discovery/rules/token-state.ts";
import { RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { needsConversion } from "#migrations/sqlite-registry.ts";
import { CONVERTED_FORMAT } from "../sqlite/migrations.ts";
import { openSqliteRegistry } from "../sqlite/open-sqlite.ts";
import type { ServiceFile } from "../sqlite/service-files.ts";
import { backUpSqlite, finishBackup, isRegistryInUse } from "../sqlite/sqlite-backup.ts";
import { openExclusively, PartialFile, withRegistryErrors } from "../sqlite/sqlite-file.ts";
import type { SqliteRegistry } from "../sqlite/sqlite-registry.ts";
import { type OnDamaged, type StoreChange, StoreError } from "../store.ts";
import type { CopiedToken, CopySource, CopyTarget, RegistryPosition } from "./copy-registry.ts";

/** Reads an SQLite registry through a temporary backup, so that the original keeps its format and allows a rollback. */
export async function openSqliteSource(file: string): Promise<CopySource> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-copy-"));
  try {
    const snapshot = join(folder, "snapshot.db");
    await backUpSqlite(file, snapshot, 0);
    const wasServed = await isRegistryInUse(file);
    const isOld = withRegistryErrors(file, () => hasOldFormat(snapshot));
    const store = await openSqliteRegistry(snapshot);
    const index = store.index;
    return {
      location: file,
      count: store.usage.countRows(),
      serial: index,
      indexFloor: index,
      tokens: () => readTokens(store, index, file),
      readRecord: (name) => store.readRecord(name),
      isChanging: async () => wasServed || (await isRegistryInUse(file)),
      hasOldFormat: () => isOld,
      close: () => store.close(),
    };
  } finally {
    // Delete the snapshot now. The open file stays readable, and no tokens are left behind if the copy is killed.
    rmSync(folder, { recursive: true, force: true });
  }
}

function hasOldFormat(file: string): boolean {
  const db = openExclusively(file);
  try {
    return needsConversion(db);
  } finally {
    db.close();
  }
}

/** @param location The file that the operator knows. The store's own file is a temporary one. */
async function* readTokens(
  store: SqliteRegistry,
  index: number,
  location: string,
): AsyncGenerator<CopiedToken> {
  const fail: OnDamaged = ({ code, reason }) => {
    throw new StoreError(code, location, reason);
  };
  let cursor: string | undefined;
  do {
    const { states, next } = await store.scan(cursor, fail);
    for (const state of states) yield { state, index };
    cursor = next;
  } while (cursor !== undefined);
}

/** A transaction ends once it has this many tokens and members. */
const BATCH_ROWS_MAX = 10_000;

/** A backup may overwrite an existing file, but a registry may not. */
type Purpose = "backup" | "registry";

/** Writes a new SQLite registry. */
export class SqliteTarget implements CopyTarget {
  readonly location: string;
  readonly #purpose: Purpose;
  readonly #part: PartialFile;
  readonly #store: SqliteRegistry;
  readonly #batch: StoreChange[] = [];
  readonly #batchRowsMax: number;
  #files: readonly ServiceFile[] = [];
  #batchRows = 0;
  #createdIndex = 1;
  #lastIndex = 1;

  /** @throws RefusedError target_not_empty */
  static async open(file: string, purpose: Purpose, batchRowsMax = BATCH_ROWS_MAX): Promise<SqliteTarget> {
    checkTargetIsFree(file, purpose);
    if (purpose === "registry") makeDirectory(dirname(file), 0o700);
    const part = new PartialFile(file);
    return new SqliteTarget(file, purpose, part, await openSqliteRegistry(part.path), batchRowsMax);
  }

  private constructor(
    file: string,
    purpose: Purpose,
    part: PartialFile,
    store: SqliteRegistry,
    batchRowsMax: number,
  ) {
    this.location = file;
    this.#purpose = purpose;
    this.#part = part;
    this.#store = store;
    this.#batchRowsMax = batchRowsMax;
  }

  /** Packs the files into the registry when it is published. */
  include(files: readonly ServiceFile[]): this {
    this.#files = files;
    return this;
  }

  add({ state, index }: CopiedToken): Promise<void> {
    const cluster = getCluster(state);
    // SQLite uses this index as the row's key, so it must be unique. In etcd, every minted token is created at the same
    // index.
    const createdIndex = Math.max(this.#createdIndex + 1, cluster?.createdIndex ?? 0);
    this.#createdIndex = createdIndex;
    this.#lastIndex = Math.max(this.#lastIndex, createdIndex, index);
    this.#batch.push({
      before: undefined,
      after: cluster ? { ...cluster, createdIndex } : state,
      createdIndex,
    });
    this.#batchRows += 1 + (cluster?.members.length ?? 0);
    if (this.#batchRows >= this.#batchRowsMax) this.#flush();
    return Promise.resolve();
  }

  addRecord(name: string, text: string): Promise<void> {
    return this.#store.changeActivity(name, () => parseJsonObject(text) ?? {});
  }

  async *readBack(): AsyncGenerator<CopiedToken> {
    this.#flush();
    yield* readTokens(this.#store, this.#lastIndex, this.location);
  }

  async publish({ serial, indexFloor }: RegistryPosition, hasConverted: boolean): Promise<void> {
    this.#store.commit([], Math.max(this.#lastIndex, indexFloor, serial + 1));
    await this.#store.close();
    finishBackup(this.#part.path, 0, this.#files, hasConverted ? CONVERTED_FORMAT : undefined);
    checkTargetIsFree(this.location, this.#purpose);
    this.#part.publish();
  }

  async close(): Promise<void> {
    await this.#store.close();
    this.#part.discard();
  }

  #flush(): void {
    this.#batchRows = 0;
    this.#store.commit(this.#batch.splice(0), this.#lastIndex);
  }
}

/** Rejects an existing registry, and also a leftover WAL, which SQLite would apply to the new file. */
function checkTargetIsFree(file: string, purpose: Purpose): void {
  const found = [...(purpose === "registry" ? [file] : []), `${file}-wal`].find((path) => existsSync(path));
  if (found !== undefined)
    throw new RefusedError("target_not_empty", `the target is not empty: ${found} exists`, {
      advice: "move it away, or choose another target",
    });
}
