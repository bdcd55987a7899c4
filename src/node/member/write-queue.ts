/**
 * Performs a replica's writes, in order, on the WAL and the snapshot folder. Writes go straight to the WAL, which syncs
 * them in groups. Only a received snapshot delays later writes, until its file, WAL mark and hard state are durable.
 */

import type { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { Wal } from "#etcd-core/wal/interfaces.ts";
import type { Snapshot } from "#raft/message.ts";
import type { DiskWrite } from "../replica/effects.ts";

export interface WriteListener {
  /** Called in write order. @param v3 The state from the received database, if the write has a snapshot. */
  onWritten(write: DiskWrite, v3: V3Machine | undefined): void;
  /** Called when a local snapshot is saved. @param seconds How long its file took to write. */
  onSaved(snapshot: Snapshot, seconds: number): void;
  /** Called at most once. Nothing can be written afterwards. */
  onFailed(error: unknown): void;
}

type Folder = Pick<SnapshotFolder, "save" | "markRecorded" | "purge">;

/** Replaces the database with the one received with the snapshot at `index`. @throws EnvironmentError */
export type InstallDatabase = (index: number) => Promise<V3Machine>;

export class WriteQueue {
  readonly #wal: Wal;
  readonly #folder: Folder;
  readonly #installDatabase: InstallDatabase;
  readonly #listener: WriteListener;
  /** Writes that wait for a received snapshot. Undefined unless one is being stored. */
  #blocked: DiskWrite[] | undefined = undefined;
  /** The newest received snapshot. `stored` resolves when it is installed. */
  #received = { index: 0, stored: Promise.resolve() };
  readonly #inFlight = new Set<Promise<void>>();
  #hasFailed = false;

  constructor(wal: Wal, folder: Folder, installDatabase: InstallDatabase, listener: WriteListener) {
    this.#wal = wal;
    this.#folder = folder;
    this.#installDatabase = installDatabase;
    this.#listener = listener;
  }

  /** Writes to the WAL, or queues the write behind a received snapshot. @param isAlone See `Wal.append`. */
  write(write: DiskWrite, isAlone = false): void {
    if (this.#blocked !== undefined) this.#blocked.push(write);
    else if (write.snapshot === undefined) this.#append(write, isAlone);
    else {
      const stored = this.#install(write, write.snapshot);
      this.#received = { index: write.snapshot.index, stored };
      this.#run(stored);
    }
  }

  /** Saves a local snapshot. @param durable Resolves when the v3 database is durable up to the snapshot's index. */
  saveSnapshot(snapshot: Snapshot, durable: Promise<unknown>): void {
    this.#run(this.#save(snapshot, durable));
  }

  release(index: number): void {
    this.#wal.release(index);
  }

  /** Removes the oldest files beyond the limits. A limit of 0 keeps all files. */
  purge(walsMax: number, snapshotsMax: number): void {
    this.#run(this.#wal.purge(walsMax));
    this.#run(this.#folder.purge(snapshotsMax));
  }

  /** Waits for writes in progress. @throws EnvironmentError wal_write */
  async close(): Promise<void> {
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight);
    await this.#wal.close();
  }

  #append(write: DiskWrite, isAlone: boolean): void {
    const done = this.#wal.append([write], write.mustSync, isAlone);
    this.#run(write.mustSync ? done.then(() => this.#report(write, undefined)) : done);
  }

  #report(write: DiskWrite, v3: V3Machine | undefined): void {
    if (!this.#hasFailed) this.#listener.onWritten(write, v3);
  }

  async #install(write: DiskWrite, snapshot: Snapshot): Promise<void> {
    const blocked: DiskWrite[] = [];
    this.#blocked = blocked;
    await this.#folder.save(snapshot);
    await this.#wal.mark(snapshot);
    await this.#wal.append([write], true);
    this.#wal.release(snapshot.index);
    // This step comes last: after a crash, start-up finds the snapshot and installs the received database.
    const v3 = await this.#installDatabase(snapshot.index);
    this.#folder.markRecorded(snapshot.index);
    this.#report(write, v3);
    this.#blocked = undefined;
    // If one of these is another snapshot, the writes after it are blocked again.
    for (const each of blocked) this.write(each);
  }

  async #save(snapshot: Snapshot, durable: Promise<unknown>): Promise<void> {
    const { index } = snapshot;
    // The log before the snapshot will be released, so the database must no longer depend on it.
    await durable;
    const start = performance.now();
    await this.#folder.save(snapshot);
    const seconds = (performance.now() - start) / 1000;
    if (index < this.#received.index) {
      // A newer snapshot has arrived from the leader, so do not mark this one in the log: etcd 3.7 starts from the last
      // mark, which must be the newest. Wait until the received snapshot is stored, because only then may the log be
      // released.
      await this.#received.stored;
    } else {
      await this.#wal.mark(snapshot);
      this.#folder.markRecorded(index);
    }
    if (!this.#hasFailed) this.#listener.onSaved(snapshot, seconds);
  }

  /** Tracks `work` for `close`, and reports the first failure. */
  #run(work: Promise<void>): void {
    const tracked = work
      .catch((error: unknown) => {
        if (this.#hasFailed) return;
        this.#hasFailed = true;
        this.#listener.onFailed(error);
      })
      .finally(() => this.#inFlight.delete(tracked));
    this.#inFlight.add(tracked);
  }
}
