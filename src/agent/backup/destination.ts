/** A place for backups: a flat set of named files. */

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

/** Methods throw the errors of the system or of a library. `BackupStore` explains them. */
export interface Destination {
  /** Names the destination in messages. */
  readonly location: string;
  /** Yields the files whose names start with `prefix`, in any order. */
  list(prefix: string): AsyncIterable<StoredFile>;
  /** Stores the file durably. If `content` throws or the process dies, the name does not appear. */
  put(name: string, content: Chunks): Promise<void>;
  get(name: string): AsyncIterable<Uint8Array>;
  /** Succeeds if the file is already gone. */
  remove(name: string): Promise<void>;
}
