/**
 * A simulated disk. Writes are readable immediately, but only synced ones are sure to survive a power loss. Records
 * have checksums, so the recovered log ends at the first torn or missing record.
 */
import type { ConfState } from "#raft/conf.ts";
import { MemoryStorage } from "#raft/memory-storage.ts";
import type { Entry, HardState, Snapshot } from "#raft/message.ts";
import type { Random } from "../random.ts";

/** A record is written atomically. */
interface DiskRecord {
  readonly snapshot: Snapshot | undefined;
  readonly entry: Entry | undefined;
  readonly hardState: HardState | undefined;
}

/** The writes of one `Ready`. */
export interface DiskWrite {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | undefined;
}

export interface CrashReport {
  readonly lost: number;
  readonly reordered: number;
}

export class Disk {
  /** The state that the running member reads. */
  view = new MemoryStorage();
  /** The state that survives any crash. */
  readonly durable = new MemoryStorage();
  /** Called with each hard state that has become durable. */
  readonly #onPersisted: (state: HardState) => void;
  #pending: DiskRecord[] = [];

  constructor(kept: (state: HardState) => void) {
    this.#onPersisted = kept;
  }

  get isSynced(): boolean {
    return this.#pending.length === 0;
  }

  write(what: DiskWrite): void {
    const { hardState, entries, snapshot } = what;
    // Recovery skips a snapshot that the commit index does not cover.
    if (snapshot !== undefined) this.#record({ snapshot, entry: undefined, hardState });
    for (const entry of entries) this.#record({ snapshot: undefined, entry, hardState: undefined });
    if (hardState !== undefined && snapshot === undefined) {
      this.#record({ snapshot: undefined, entry: undefined, hardState });
    }
  }

  sync(): void {
    for (const record of this.#pending) this.#persist(record);
    this.#pending = [];
  }

  /** Crashes the process. With `losesPower`, unsynced records are lost at random. */
  crash(losesPower: boolean, random: Random): CrashReport {
    let lost = 0;
    let reordered = 0;
    const lossPermille = random.pick([100, 500, 1000]);
    for (const record of this.#pending) {
      const isLost = losesPower && random.chance(lossPermille);
      if (isLost) lost++;
      else if (lost > 0) reordered++;
      else this.#persist(record);
    }
    this.#pending = [];
    this.view = this.#recover();
    return { lost, reordered };
  }

  /** Stores a snapshot of the state machine at `index`, and discards the entries up to `upTo`. */
  compact(index: number, config: ConfState, data: Uint8Array, upTo: number): void {
    this.sync();
    for (const storage of [this.view, this.durable]) {
      storage.createSnapshot(index, config, data);
      if (upTo >= storage.firstIndex()) storage.compact(upTo);
    }
  }

  #record(record: DiskRecord): void {
    put(this.view, record);
    this.#pending.push(record);
  }

  #persist(record: DiskRecord): void {
    put(this.durable, record);
    if (record.hardState !== undefined) this.#onPersisted(record.hardState);
  }

  #recover(): MemoryStorage {
    const { durable } = this;
    const storage = new MemoryStorage();
    const snapshot = durable.snapshot();
    // Entries before the snapshot's index may remain. A restarted member needs them only for its peers.
    const first = durable.firstIndex();
    const last = durable.lastIndex();
    const before = first - 1;
    if (before > 0 && before < snapshot.index) {
      const term = durable.term(before);
      storage.applySnapshot({ ...snapshot, index: before, term: typeof term === "number" ? term : 0 });
    } else {
      storage.applySnapshot(snapshot);
    }
    if (last >= first) {
      const entries = durable.entries(first, last + 1, Infinity);
      if (typeof entries !== "string") storage.append(entries);
    }
    if (snapshot.index > storage.snapshot().index) {
      storage.createSnapshot(snapshot.index, snapshot.confState, snapshot.data);
    }
    storage.setHardState(durable.initialState().hardState);
    return storage;
  }
}

function put(storage: MemoryStorage, { snapshot, entry, hardState }: DiskRecord): void {
  if (snapshot !== undefined && snapshot.index > storage.snapshot().index) storage.applySnapshot(snapshot);
  if (entry !== undefined) storage.append([entry]);
  if (hardState !== undefined) storage.setHardState(hardState);
}
