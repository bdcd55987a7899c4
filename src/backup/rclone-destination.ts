/** Keeps backups on a remote of the user's rclone, such as Azure Blob Storage, Google Cloud Storage or SFTP. */

import { randomBytes } from "node:crypto";
import { open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { parseRcloneLocation } from "./backup-flags.ts";
import type { Chunks, Destination, StoredFile } from "./destination.ts";
import { Rclone, RcloneError } from "./rclone.ts";
import { splitIntoBlocks } from "./streaming-aead.ts";

/** A file up to this size is held in memory, and goes to a bucket with one process. */
const BLOCK_BYTES = 8 * 1024 * 1024;
/** A longer download fails. It is far more than any etcd database. */
const FILE_BYTES_MAX = 2 ** 40;
/** rclone reads far ahead of an upload, and a bucket renames a file by copying it, so both can be silent for long. */
const LARGE_FILE_TIMEOUT_MS = 900_000;
/** Ends the name of a file while it is being uploaded. */
const UNFINISHED = ".partial";
/** A temporary name only has this much of the final one, because a `crypt` remote allows no more than 143 characters. */
const STEM_LENGTH = 48;
/** Selects the unfinished backups of killed processes. Their time may be that of the upload's start. */
const ABANDONED = ["--max-depth=1", "--min-age=24h", `--include=/{cluster,discovery}-*${UNFINISHED}`];

/** The flags in the output of `rclone backend features` that matter here. */
type Features = Partial<Record<"BucketBased" | "Move", unknown>>;

export class RcloneDestination implements Destination {
  readonly location: string;
  /** `REMOTE:PATH`, ready for a name to be appended. */
  readonly #root: string;
  /** `REMOTE:BUCKET`, if the remote has buckets. */
  readonly #bucket: string;
  readonly #rclone: Rclone;
  #features: Features | undefined;

  /** @param location `rclone:REMOTE:PATH` @throws RefusedError if it does not have that form. */
  constructor(location: string, signal: AbortSignal) {
    const { remote, path } = parseRcloneLocation(location);
    this.location = location;
    this.#root = `${remote}:${path}${path === "" || path.endsWith("/") ? "" : "/"}`;
    this.#bucket = `${remote}:${path.split("/").find((part) => part !== "") ?? ""}`;
    this.#rclone = new Rclone(remote, signal);
  }

  async *list(prefix: string): AsyncGenerator<StoredFile> {
    const folder = prefix.endsWith("/") ? prefix : "";
    const flags = ["--files-only", "--format=sp", "--separator=;", `--recursive=${folder !== ""}`];
    const listing = await this.#rclone.run(["lsf", ...flags, this.#root + folder]).catch(ignoreMissing);
    if (listing === undefined) await this.#checkBucket();
    for (const [, bytes, path] of (listing ?? "").matchAll(/^(\d+);(.+)$/gm)) {
      const name = folder + path;
      if (name.startsWith(prefix) && !name.endsWith(UNFINISHED)) yield { name, bytes: Number(bytes) };
    }
  }

  /**
   * If this process dies, rclone sees an ordinary end of its input, and stores what it has. `--size` does not prevent
   * that on Azure. So rclone only writes to the final name if it reads from a complete file instead of a pipe.
   */
  async put(name: string, content: Chunks): Promise<void> {
    // An unfinished file inside a folder is removed with that folder. A failure here must not prevent the backup.
    if (!name.includes("/"))
      await this.#rclone.run(["delete", ...ABANDONED, this.#root]).catch(() => undefined);
    const blocks = splitIntoBlocks(content, () => BLOCK_BYTES);
    async function* continueFrom(first: Buffer): AsyncGenerator<Buffer> {
      yield first;
      for await (const { block } of blocks) yield block;
    }
    for await (const { block, isLast } of blocks)
      if (isLast && (await this.#hasAtomicUploads())) await this.#putDirectly(name, block);
      else await this.#putAndRename(name, continueFrom(block));
  }

  async *get(name: string): AsyncGenerator<Uint8Array> {
    const path = this.#root + name;
    let isEmpty = true;
    try {
      for await (const chunk of this.#rclone.stream(["cat", path], { bytesMax: FILE_BYTES_MAX })) {
        isEmpty = false;
        yield chunk;
      }
    } catch (error) {
      if (!isEmpty) throw error;
      ignoreMissing(error);
    }
    // In a bucket, rclone takes a missing file for an empty folder, and succeeds.
    if (isEmpty && !(await this.#rclone.run(["lsf", path]).catch(ignoreMissing)))
      throw new Error(`${name} does not exist`);
  }

  async remove(name: string): Promise<void> {
    await this.#rclone.run(["deletefile", this.#root + name]).catch(ignoreMissing);
  }

  async removeFolder(folder: string): Promise<void> {
    const path = this.#root + folder;
    await this.#rclone.run(["purge", path]).catch(async (error: unknown) => {
      // The exit code of `purge` does not always say that the folder is missing.
      if ((await this.#rclone.run(["lsf", path]).catch(ignoreMissing)) !== undefined) throw error;
    });
  }

  async #putDirectly(name: string, content: Buffer): Promise<void> {
    const path = join(tmpdir(), `quorate-upload-${randomBytes(8).toString("hex")}`);
    await using file = await open(path, "wx+", 0o600);
    await rm(path);
    // Writing at a given position leaves the file's offset at the start, from where rclone reads.
    for (let at = 0; at < content.length;)
      at += (await file.write(content, at, content.length - at, at)).bytesWritten;
    // Below the cutoff, rclone holds the file in memory, so it knows the size and can retry the upload.
    const cutoff = `--streaming-upload-cutoff=${content.length + 1}B`;
    await this.#rclone.run(["rcat", cutoff, this.#root + name], { input: file.fd });
  }

  async #putAndRename(name: string, input: AsyncIterable<Uint8Array>): Promise<void> {
    const stem = name.slice(0, name.lastIndexOf("/") + 1 + STEM_LENGTH);
    const temporary = `${stem}.${randomBytes(4).toString("hex")}${UNFINISHED}`;
    const timeoutMs = LARGE_FILE_TIMEOUT_MS;
    try {
      await this.#rclone.run(["rcat", this.#root + temporary], { input, timeoutMs });
      const paths = [this.#root + temporary, this.#root + name];
      await this.#rclone.run(["moveto", "--ignore-times", ...paths], { timeoutMs });
    } catch (error) {
      await this.remove(temporary).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Whether an interrupted upload leaves the final name alone. An object store guarantees that. SMB also counts as
   * having buckets, but unlike an object store, it can rename files.
   */
  async #hasAtomicUploads(): Promise<boolean> {
    const { BucketBased, Move } = await this.#readFeatures();
    return BucketBased === true && Move !== true;
  }

  /** rclone reports a missing bucket and a missing folder alike, but only the folder is created by the first backup. */
  async #checkBucket(): Promise<void> {
    if ((await this.#readFeatures()).BucketBased !== true) return;
    await this.#rclone.run(["lsf", "--dirs-only", this.#bucket]).catch((cause: unknown) => {
      ignoreMissing(cause);
      throw new EnvironmentError("backup_failed", `the bucket or container ${this.#bucket} does not exist`, {
        advice: `check its name, or create it with \`rclone mkdir ${quoteForShell(this.#bucket)}\``,
        cause,
      });
    });
  }

  async #readFeatures(): Promise<Features> {
    if (this.#features === undefined) {
      const output = await this.#rclone.run(["backend", "features", this.#root]);
      this.#features = (JSON.parse(output) as { Features?: Features }).Features ?? {};
    }
    return this.#features;
  }
}

function ignoreMissing(error: unknown): undefined {
  if (error instanceof RcloneError && error.isMissing) return undefined;
  throw error;
}
