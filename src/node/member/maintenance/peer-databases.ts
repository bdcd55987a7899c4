/**
 * Holds the v3 part of snapshots for peers: a view of the backend at exactly the snapshot's index. A view stays open
 * while its snapshot may be sent or is being sent.
 */

import { EnvironmentError, InvariantError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Backend, BackendView } from "#node/storage/backend.ts";

interface Held {
  readonly view: BackendView;
  readers: number;
  isDropped: boolean;
}

export class PeerDatabases {
  readonly #log: Logger;
  readonly #held = new Map<number, Held>();

  constructor(logger: Logger) {
    this.#log = logger.named("node/member/maintenance/peer-databases");
  }

  /** Pairs the backend's current state with the snapshot at `index`. */
  take(index: number, backend: Backend): void {
    this.drop(index);
    try {
      this.#held.set(index, { view: backend.takeView(), readers: 0, isDropped: false });
    } catch (error) {
      // Too many views are open, or no thread can be started. Raft retries the snapshot.
      if (error instanceof InvariantError) throw error;
      this.#log.warn("cannot retain the database for a snapshot", { "snapshot-index": index, error });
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

  /** Streams the database file for the snapshot at `index`. @throws EnvironmentError */
  async *read(index: number): AsyncGenerator<Uint8Array> {
    const held = this.#held.get(index);
    if (held === undefined) {
      throw new EnvironmentError(
        "database_gone",
        `the database for the snapshot at index ${index} was already released`,
      );
    }
    held.readers += 1;
    try {
      const { chunks } = await held.view.bboltFile();
      yield* chunks;
    } finally {
      held.readers -= 1;
      if (held.isDropped && held.readers === 0) held.view.close();
    }
  }

  /** Drops all views. Transfers in progress end when their backend closes. */
  clear(): void {
    for (const index of this.#held.keys()) this.drop(index);
  }
}
