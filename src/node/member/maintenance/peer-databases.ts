/**
 * Holds the v3 part of snapshots for peers: a view of the backend at exactly the snapshot's index. A view stays open
 * while its snapshot may be sent, and while a transfer reads it.
 */

import type { Logger } from "pino";
import type { Backend, BackendView } from "#etcd-core/storage/backend.ts";
import { freeAfterUse } from "#lib/bytes/free-after-use.ts";
import { EnvironmentError, InvariantError } from "#lib/errors.ts";
import { isUpgraded } from "#lib/start-thread.ts";

/**
 * If less than this share of the SQLite file is in use, it is sent as bbolt: converting the used pages is then cheaper
 * than sending the free ones.
 */
const USED_SHARE_MIN = 1 / 3;

interface Held {
  readonly view: BackendView;
  readonly prefersSqlite: boolean;
  readers: number;
  isDropped: boolean;
}

export class PeerDatabases {
  readonly #log: Logger;
  readonly #held = new Map<number, Held>();

  constructor(logger: Logger) {
    this.#log = logger.child({ caller: "node/member/maintenance/peer-databases" });
  }

  /** Pairs the backend's current state with the snapshot at `index`. */
  take(index: number, backend: Backend): void {
    this.drop(index);
    // After quorate's files were upgraded on disk, views run on the main thread, and syncing an SQLite copy would block
    // it.
    const prefersSqlite = backend.sizeInUse >= USED_SHARE_MIN * backend.size && !isUpgraded();
    try {
      const view = backend.takeView(prefersSqlite);
      this.#held.set(index, { view, prefersSqlite, readers: 0, isDropped: false });
    } catch (error) {
      // Too many views are open, or no thread can be started. Raft retries the snapshot.
      if (error instanceof InvariantError) throw error;
      this.#log.warn({ "snapshot-index": index, error }, "cannot retain the database for a snapshot");
    }
  }

  /** Closes the view for `index` once no transfer reads it. */
  drop(index: number): void {
    const held = this.#held.get(index);
    if (held === undefined) return;
    this.#held.delete(index);
    held.isDropped = true;
    if (held.readers === 0) held.view.close();
  }

  /** Implements `ReadDatabase` for the snapshot at `index`. @throws EnvironmentError */
  async *read(index: number, offerSqlite: () => Promise<boolean>): AsyncGenerator<Uint8Array> {
    const held = this.#held.get(index);
    if (held === undefined) {
      throw new EnvironmentError(
        "database_gone",
        `the database for the snapshot at index ${index} was already released`,
      );
    }
    const { view } = held;
    let isReading = true;
    const release = (): void => {
      if (!isReading) return;
      isReading = false;
      held.readers -= 1;
      if (held.isDropped && held.readers === 0) view.close();
    };
    held.readers += 1;
    try {
      const { chunks, isInPlace } =
        held.prefersSqlite && view.streamSqliteFile !== undefined && (await offerSqlite())
          ? await view.streamSqliteFile()
          : { ...(await view.streamBboltFile()), isInPlace: false };
      if (!isInPlace) release();
      yield* freeAfterUse(chunks);
    } finally {
      release();
    }
  }

  /** Drops all views. Transfers in progress end when their backend closes. */
  clear(): void {
    for (const index of this.#held.keys()) this.drop(index);
  }
}
