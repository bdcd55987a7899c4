/**
 * Carries out a replica's disk orders in their order, on the log (`src/node/storage/wal`) and the folder of snapshots (`src/node/storage/snap`).
 * Writes go to the log as they come, which makes one sync of those that wait; only a received snapshot makes the
 * orders after it wait, until its file, its mark and its hard state are durable.
 */

import type { Snapshot } from "../raft/message.ts";
import type { DiskOrder } from "../replica/effects.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import type { SnapshotFolder } from "../storage/snap/snapshot-folder.ts";
import type { Wal } from "../storage/wal/ports.ts";

export interface DiskListener {
  /** In the order of the orders. @param v3 Of one with a snapshot: with the database that came with it. */
  written(order: DiskOrder, v3: V3Machine | undefined): void;
  /** @param seconds That its file took. */
  saved(snapshot: Snapshot, seconds: number): void;
  /** Nothing can be written any more; once. */
  failed(error: unknown): void;
}

type Folder = Pick<SnapshotFolder, "save" | "named" | "purge">;

/** Puts the database that came with the snapshot of `index` in the place of ours. @throws EnvironmentError */
export type InstallDatabase = (index: number) => Promise<V3Machine>;

export class Disk {
  private readonly wal: Wal;
  private readonly folder: Folder;
  private readonly installDatabase: InstallDatabase;
  private readonly listener: DiskListener;
  /** Behind a received snapshot; undefined while none is being stored. */
  private behind: DiskOrder[] | undefined = undefined;
  /** What must not be cut off by `close`. */
  private readonly underWay = new Set<Promise<void>>();
  private hasFailed = false;

  constructor(wal: Wal, folder: Folder, installDatabase: InstallDatabase, listener: DiskListener) {
    this.wal = wal;
    this.folder = folder;
    this.installDatabase = installDatabase;
    this.listener = listener;
  }

  write(order: DiskOrder): void {
    if (this.behind !== undefined) this.behind.push(order);
    else if (order.snapshot === undefined) this.append(order);
    else this.run(this.install(order, order.snapshot));
  }

  /** Keeps a snapshot that was made here. @param durable Resolves when the v3 part is, up to its index at the least. */
  saveSnapshot(snapshot: Snapshot, durable: Promise<unknown>): void {
    this.run(this.save(snapshot, durable));
  }

  release(index: number): void {
    this.wal.release(index);
  }

  /** Removes the oldest files beyond so many; 0 keeps all. */
  purge(walsMax: number, snapshotsMax: number): void {
    this.run(this.wal.purge(walsMax));
    this.run(this.folder.purge(snapshotsMax));
  }

  /** Waits for what is under way. @throws EnvironmentError wal_write */
  async close(): Promise<void> {
    while (this.underWay.size > 0) await Promise.all(this.underWay);
    await this.wal.close();
  }

  private append(order: DiskOrder): void {
    const done = this.wal.append([order], order.mustSync);
    this.run(order.mustSync ? done.then(() => this.report(order, undefined)) : done);
  }

  private report(order: DiskOrder, v3: V3Machine | undefined): void {
    if (!this.hasFailed) this.listener.written(order, v3);
  }

  private async install(order: DiskOrder, snapshot: Snapshot): Promise<void> {
    const behind: DiskOrder[] = [];
    this.behind = behind;
    await this.folder.save(snapshot);
    await this.wal.mark(snapshot);
    await this.wal.append([order], true);
    this.wal.release(snapshot.index);
    // Last: a start that finds the snapshot and no such database takes it from where it was received.
    const v3 = await this.installDatabase(snapshot.index);
    this.folder.named(snapshot.index);
    this.report(order, v3);
    this.behind = undefined;
    // One of them may be the next snapshot, which takes those behind it along.
    for (const each of behind) this.write(each);
  }

  private async save(snapshot: Snapshot, durable: Promise<unknown>): Promise<void> {
    const { index } = snapshot;
    // The log before the snapshot goes: nothing else could bring back what the database lacks.
    await durable;
    const start = performance.now();
    await this.folder.save(snapshot);
    const seconds = (performance.now() - start) / 1000;
    await this.wal.mark(snapshot);
    this.folder.named(index);
    if (!this.hasFailed) this.listener.saved(snapshot, seconds);
  }

  /** Remembers that it is under way. Its failure is the disk's. */
  private run(work: Promise<void>): void {
    const tracked = work
      .catch((error: unknown) => {
        if (this.hasFailed) return;
        this.hasFailed = true;
        this.listener.failed(error);
      })
      .finally(() => this.underWay.delete(tracked));
    this.underWay.add(tracked);
  }
}
