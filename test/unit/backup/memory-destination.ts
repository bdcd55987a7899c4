/** A destination whose files a test can change. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { Chunks, Destination, StoredFile } from "#backup/destination.ts";

export function collectBytes(chunks: Chunks): Promise<Buffer> {
  return buffer(Readable.from(chunks));
}

export class MemoryDestination implements Destination {
  readonly location = "memory";
  readonly files = new Map<string, Buffer>();

  async *list(prefix: string): AsyncGenerator<StoredFile> {
    for (const [name, { length }] of await Promise.resolve(this.files))
      if (name.startsWith(prefix)) yield { name, bytes: length };
  }

  async put(name: string, content: Chunks): Promise<void> {
    this.files.set(name, await collectBytes(content));
  }

  async *get(name: string): AsyncGenerator<Uint8Array> {
    yield this.files.get(name) ?? (await Promise.reject(new Error(`${name} is missing`)));
  }

  remove(name: string): Promise<void> {
    this.files.delete(name);
    return Promise.resolve();
  }

  async removeFolder(folder: string): Promise<void> {
    for await (const { name } of this.list(folder)) await this.remove(name);
  }
}
