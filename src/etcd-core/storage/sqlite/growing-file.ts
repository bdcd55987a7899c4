/** Reads a temporary file while another thread is still writing it. */
import { type FileHandle, open, rm } from "node:fs/promises";
import { EnvironmentError } from "#lib/errors.ts";

const CHUNK_BYTES = 512 * 1024;

export interface CopyProgress {
  /** The size that the file will have. */
  readonly size: number;
  readonly written: number;
}

export class GrowingFile {
  readonly #path: string;
  #opening: Promise<FileHandle> | undefined;
  #progress: CopyProgress = { size: 0, written: 0 };
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Records how far the writer has got. The first call opens the file, and removes its name. */
  advance(progress: CopyProgress): Promise<unknown> {
    this.#progress = progress;
    this.#wake?.();
    this.#opening ??= openAndUnlink(this.#path);
    return this.#opening;
  }

  /** Removes the file, and makes `read` throw `reason`. */
  async fail(reason: unknown): Promise<void> {
    this.#failure = { error: reason };
    this.#wake?.();
    const [opened] = await Promise.allSettled([this.#opening]);
    if (opened.status === "fulfilled") await opened.value?.close();
    await rm(this.#path, { force: true });
  }

  /** Yields the whole file, and closes it. Call it once, after `advance`. */
  async *read(): AsyncGenerator<Uint8Array> {
    await using file = await this.#opening;
    for (let position = 0; position < this.#progress.size; position += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, this.#progress.size - position);
      await this.#waitUntilWritten(position + length);
      const chunk = Buffer.allocUnsafeSlow(length);
      const result = await file?.read(chunk, 0, length, position);
      if (result?.bytesRead !== length)
        throw new EnvironmentError("view_failed", `${this.#path} ends before byte ${position + length}`);
      yield chunk;
    }
  }

  async #waitUntilWritten(end: number): Promise<void> {
    while (this.#failure === undefined && this.#progress.written < end)
      await new Promise<void>((resolve) => (this.#wake = resolve));
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

async function openAndUnlink(path: string): Promise<FileHandle> {
  const file = await open(path, "r");
  try {
    await rm(path, { force: true });
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
