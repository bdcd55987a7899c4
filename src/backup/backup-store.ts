/** The backups of one token, or of the registry, in one destination. */
import { createHash, type Hash } from "node:crypto";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { getErrorCode, getErrorMessage, hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncateMiddle } from "#lib/truncate.ts";
import { BackupError } from "./backup-error.ts";
import { isRclone, isRemote } from "./backup-flags.ts";
import { type BackupFormat, type BackupKeys, createEncryptedFormat } from "./backup-format.ts";
import { type BackupInfo, compareNewestFirst } from "./backup-info.ts";
import { compress, decompress } from "./compression.ts";
import { type Chunks, type Destination, DirectoryDestination, type StoredFile } from "./destination.ts";
import { RcloneDestination } from "./rclone-destination.ts";
import { type PrunedBackups, type RetentionFacts, selectExpired } from "./retention.ts";
import type { Retention } from "./retention-flag.ts";

/** A listed backup. Its `bytes` is only the destination's claim, while everything else comes from the name. */
export interface Backup extends BackupInfo, StoredFile {}

export type NamedBackup = Omit<Backup, "bytes">;

/** A longer listing fails, because a hostile destination could send an endless one. */
const LISTED_MAX = 100_000;
const CAUSE_LENGTH_MAX = 300;

/** Every method throws BackupError if the destination or a local file fails. */
export class BackupStore {
  readonly location: string;
  readonly #destination: Destination;
  readonly #format: BackupFormat;

  constructor(destination: Destination, format: BackupFormat) {
    this.location = destination.location;
    this.#destination = destination;
    this.#format = format;
  }

  /** Lists the backups, newest first. */
  async list(): Promise<Backup[]> {
    const { previous } = this.#format;
    const older = previous === undefined ? [] : await this.#list(previous);
    return [...(await this.#list(this.#format)), ...older].toSorted(compareNewestFirst);
  }

  #list(format: BackupFormat): Promise<Backup[]> {
    return this.#runStep("list the backups", async () => {
      const backups = new Map<string, Backup>();
      let count = 0;
      for await (const file of this.#destination.list(format.prefix)) {
        count += 1;
        if (count > LISTED_MAX) throw new Error(`it has more than ${LISTED_MAX} files`);
        const info = format.parse(file.name);
        const bytes = Number.isSafeInteger(file.bytes) ? Math.max(0, file.bytes) : 0;
        if (info !== undefined) backups.set(file.name, { ...info, name: file.name, bytes });
      }
      return [...backups.values()].toSorted(compareNewestFirst);
    });
  }

  /** Adds a backup, and only then removes the expired ones. @returns the name. */
  async save(info: BackupInfo, plain: Chunks, keep: Retention): Promise<string> {
    const { name } = await this.add(info, plain);
    await this.prune(name, keep);
    return name;
  }

  /**
   * Stores a backup, reads it back, and checks that the destination lists it. It is compressed if `info` has its
   * `uncompressedBytes`.
   */
  async add(info: BackupInfo, plain: Chunks): Promise<Backup> {
    const name = this.#format.formatName(info);
    const sent = createHash("sha256");
    const stored = createHash("sha256");
    const hashed = updateHash(plain, sent);
    const content = info.uncompressedBytes === undefined ? hashed : compress(hashed);
    await this.#runStep("store a backup", () =>
      this.#destination.put(name, this.#format.seal(name, content)),
    );
    await this.#runStep("read the new backup back", async () => {
      try {
        for await (const chunk of this.#read(name)) stored.update(chunk);
        if (!stored.digest().equals(sent.digest())) throw new Error("its content has changed");
      } catch (error) {
        await this.#destination.remove(name).catch(() => undefined);
        throw error;
      }
    });
    const all = await this.#list(this.#format);
    const saved = all.find((backup) => backup.name === name);
    if (saved === undefined)
      throw new BackupError(
        "find the new backup",
        `${this.location} has stored ${name}, but does not list it`,
        {
          advice:
            "a restore would not find it either, so check the prefix, and that the server lists new objects at once",
        },
      );
    return saved;
  }

  /**
   * Removes the backups that have expired.
   * @param name The backup that was just added. If it is no longer listed, nothing is removed.
   * @returns undefined if retention does not apply.
   */
  async prune(
    name: string,
    keep: Retention,
    facts?: RetentionFacts,
  ): Promise<PrunedBackups<Backup> | undefined> {
    if (keep === "all") return undefined;
    const all = await this.#list(this.#format);
    const saved = all.find((backup) => backup.name === name);
    if (saved === undefined) return undefined;
    const removed = selectExpired(all, saved, keep, facts);
    for (const old of removed)
      await this.#runStep("remove an old backup", () => this.#destination.remove(old.name));
    return { saved, kept: all.filter((backup) => !removed.includes(backup)), removed };
  }

  /** Returns the first of these backups that can be read to its end. @throws BackupError if the destination fails. */
  async findIntact(candidates: readonly Backup[]): Promise<Backup | undefined> {
    for (const backup of candidates) {
      try {
        for await (const _ of this.#read(backup.name));
        return backup;
      } catch (error) {
        if (!hasCode(error, "backup_damaged")) throw toBackupError("fetch a backup", this.location, error);
      }
    }
    return undefined;
  }

  /** Writes one backup to `file`, which appears only if that succeeds. @throws RefusedError backup_damaged, backup_missing */
  async download(name: string, file: string): Promise<NamedBackup> {
    // The name may come from another machine, and becomes part of a path.
    const info = this.#chooseFormat(name).parse(name);
    if (info === undefined)
      throw new RefusedError("backup_missing", `${JSON.stringify(name)} is not a backup of this token`);
    try {
      await writeFileDurably(file, 0o600, this.#read(name));
      return { ...info, name };
    } catch (cause) {
      if (!hasCode(cause, "backup_damaged")) throw toBackupError("fetch a backup", this.location, cause);
      throw new RefusedError("backup_damaged", `backup ${name} is damaged: ${getErrorMessage(cause)}`, {
        cause,
      });
    }
  }

  /**
   * Deletes the backups of the previous secret, but only after it has read the current secret's newest backup in full.
   * @returns how many it has deleted.
   * @throws RefusedError backup_missing
   */
  async deletePrevious(): Promise<number> {
    const { previous } = this.#format;
    const [newest] = await this.#list(this.#format);
    if (newest === undefined)
      throw new RefusedError(
        "backup_missing",
        `${this.location} has no backup with the new secret, so nothing was deleted`,
        {
          advice:
            "check that this is the members' --backup-to, and that `quorate status` shows no failed backup",
        },
      );
    await this.#runStep("read the newest backup", () =>
      finished(Readable.from(this.#read(newest.name)).resume()),
    );
    const older = previous === undefined ? [] : await this.#list(previous);
    for (const { name } of older)
      await this.#runStep("remove an old backup", () => this.#destination.remove(name));
    return older.length;
  }

  #chooseFormat(name: string): BackupFormat {
    const { previous } = this.#format;
    return previous?.parse(name) === undefined ? this.#format : previous;
  }

  #read(name: string): Chunks {
    const format = this.#chooseFormat(name);
    const content = format.open(name, this.#destination.get(name));
    const bytes = format.parse(name)?.uncompressedBytes;
    return bytes === undefined ? content : decompress(content, bytes);
  }

  #runStep<T>(action: string, work: () => Promise<T>): Promise<T> {
    return work().catch((error: unknown) => Promise.reject(toBackupError(action, this.location, error)));
  }
}

/** Explains the failure of a destination, whose own words may be hostile. */
export function toBackupError(action: string, location: string, cause: unknown): BackupError {
  const { problem, advice } = toProblem(cause);
  // Go programs such as rclone put the reason last, after paths of any length.
  const reason = toPrintable(truncateMiddle(problem || getErrorCode(cause), CAUSE_LENGTH_MAX));
  return new BackupError(action, `${location}: ${reason}`, { advice });
}

async function* updateHash(chunks: Chunks, hash: Hash): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
}

export interface BackupStoreAccess {
  /** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. */
  readonly location: string;
  readonly keys: BackupKeys;
  /** The simulator sets this, so that the jobs use its destination instead of opening `location`. */
  readonly destination?: Destination;
}

/**
 * Opens a cluster's backups from plain data, which a child process can receive. It contacts no destination and creates
 * no file.
 */
export async function openStore(access: BackupStoreAccess, signal?: AbortSignal): Promise<BackupStore> {
  const destination = access.destination ?? (await openDestination(access.location, signal));
  return new BackupStore(destination, createEncryptedFormat(access.keys));
}

/**
 * Opens a destination without contacting it. The S3 library is large, so it is only loaded for a bucket.
 * @param location A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`, as `locationFlag` accepts it.
 * @param signal Aborts the requests to a bucket, or kills rclone.
 */
export async function openDestination(
  location: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<Destination> {
  if (!isRemote(location)) return new DirectoryDestination(location);
  if (isRclone(location)) return new RcloneDestination(location, signal);
  const { S3Destination } = await import("./s3/s3-destination.ts");
  return new S3Destination(location, signal);
}
