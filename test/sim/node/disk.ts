/**
 * A node's simulated disk, with real WAL bytes and snapshots. A power loss drops any subset of the unsynced sectors.
 * The real recovery code then reads the remains from files.
 */

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeMetadata, type Metadata } from "#etcd-api/proto/metadata.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { RecordEncoder } from "#etcd-core/wal/encoder.ts";
import type { SnapshotMark, WalWrite } from "#etcd-core/wal/interfaces.ts";
import { formatSegmentName, type SegmentName } from "#etcd-core/wal/segment-name.ts";
import { readValidMarks } from "#etcd-core/wal/wal.ts";
import { must } from "#lib/assert.ts";
import type { StoredState } from "#node/replica/replica-options.ts";
import { EMPTY_HARD_STATE, type HardState, isEmptyHardState, type Snapshot } from "#raft/message.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import type { Random } from "../random.ts";

/** The unit of atomic writes. */
const SECTOR_BYTES = 512;
/** Space that is preallocated with zeros. */
const ALLOCATED_BYTES = 4096;
/** Segments are small, so that there are many. */
const SEGMENT_BYTES = 2000;

interface Segment {
  readonly name: SegmentName;
  /** The content that a running process reads. */
  bytes: Uint8Array;
  /** The content that is sure to survive a power loss. */
  durable: Uint8Array;
  /** How many bytes have been written so far, and how many have been synced. */
  length: number;
  synced: number;
}

export class NodeDisk {
  /** Counts of lost sectors, and of sectors that survived after a lost one. */
  lostSectors = 0;
  keptSectors = 0;
  readonly #folder: string;
  readonly #metadata: Metadata;
  #segments: Segment[] = [];
  #released = 0;
  #encoder = new RecordEncoder(0);
  #hardState: HardState = EMPTY_HARD_STATE;
  #lastIndex = 0;
  /** The index of the newest snapshot that was marked since the last start. */
  #markedIndex = 0;
  readonly #snapshots = new Map<string, Snapshot>();
  /** The durable part of the v3 database. */
  database = new MemoryBackend();
  /** Received databases that are not installed yet, by snapshot index. */
  readonly received: Map<number, MemoryBackend> = new Map();

  /** @param folder The folder in which the files are created when the member recovers. */
  constructor(folder: string, metadata: Metadata) {
    this.#folder = folder;
    this.#metadata = metadata;
  }

  /** Creates the log atomically. */
  found(founding: WalWrite): void {
    this.#begin({ sequence: 0, index: 0 });
    this.#encoder.writeMark({ index: 0, term: 0, confState: undefined });
    this.write(founding);
    this.sync();
  }

  write({ entries, hardState }: WalWrite): void {
    for (const entry of entries) {
      this.#encoder.writeEntry(entry);
      this.#lastIndex = entry.index;
    }
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      this.#encoder.writeState(hardState);
      this.#hardState = hardState;
    }
    this.#flush();
    if (this.#last.length < SEGMENT_BYTES) return;
    // The old segment is truncated and synced. The new one is renamed once its header is synced.
    this.sync();
    this.#last.durable = this.#last.bytes.slice(0, this.#last.length);
    this.#begin({ sequence: this.#last.name.sequence + 1, index: this.#lastIndex + 1 });
    this.sync();
  }

  /**
   * Marks a snapshot in the log. Like the node's `WriteQueue`, it skips a local snapshot that a received snapshot has
   * overtaken.
   */
  mark(mark: SnapshotMark): void {
    if (mark.index < this.#markedIndex) return;
    this.#markedIndex = mark.index;
    this.#encoder.writeMark(mark);
    this.#lastIndex = Math.max(this.#lastIndex, mark.index);
    this.#flush();
  }

  sync(): void {
    const last = this.#last;
    if (last.synced === last.length) return;
    if (last.durable.length === last.bytes.length) last.durable.set(last.bytes);
    else last.durable = last.bytes.slice();
    last.synced = last.length;
  }

  /** Stores a snapshot atomically. */
  storeSnapshot(snapshot: Snapshot): void {
    this.#snapshots.set(`${snapshot.index} ${snapshot.term}`, { ...snapshot, data: snapshot.data.slice() });
  }

  /** Purges old snapshots, and segments before the one that holds `index`. */
  release(index: number, keep: number): void {
    this.#released = Math.max(
      this.#released,
      this.#segments.findLastIndex(({ name }) => name.index < index),
    );
    while (this.#segments.length > keep && this.#released > 0) {
      this.#segments.shift();
      this.#released--;
    }
    const recorded = [...this.#snapshots].filter(([, snapshot]) => snapshot.index <= index);
    const oldestFirst = recorded.toSorted(([, a], [, b]) => a.index - b.index);
    for (const [key] of oldestFirst.slice(0, -keep)) this.#snapshots.delete(key);
  }

  /** Crashes the process. With `losesPower`, unsynced sectors are lost at random. */
  crash(losesPower: boolean, random: Random): void {
    const last = this.#last;
    if (!losesPower) {
      this.sync();
      return;
    }
    const lossPermille = random.pick([100, 500, 1000]);
    const first = Math.floor(last.synced / SECTOR_BYTES) * SECTOR_BYTES;
    const durable = grow(last.durable, last.bytes.length);
    let hasLost = false;
    for (let at = first; at < last.length; at += SECTOR_BYTES) {
      if (random.chance(lossPermille)) {
        this.lostSectors++;
        hasLost = true;
        continue;
      }
      if (hasLost) this.keptSectors++;
      durable.set(last.bytes.subarray(at, at + SECTOR_BYTES), at);
    }
    last.durable = durable;
  }

  /** Reads the stored state and truncates a torn tail. @throws EnvironmentError on corruption, which is a bug. */
  recover(): StoredState {
    rmSync(this.#folder, { recursive: true, force: true });
    mkdirSync(this.#folder, { recursive: true });
    for (const { name, durable } of this.#segments)
      writeFileSync(join(this.#folder, formatSegmentName(name)), durable);
    const marks = readValidMarks(this.#folder);
    const newest = marks.findLast(({ index, term }) => this.#snapshots.has(`${index} ${term}`));
    const snapshot = newest === undefined ? undefined : this.#snapshots.get(`${newest.index} ${newest.term}`);
    const start = { index: snapshot?.index ?? 0, term: snapshot?.term ?? 0 };
    const { contents, end } = readContents(this.#folder, start);
    const last = this.#last;
    last.bytes = last.durable.slice();
    last.bytes.fill(0, end.offset);
    last.durable = last.bytes.slice();
    last.length = end.offset;
    last.synced = end.offset;
    this.#encoder = new RecordEncoder(end.crc);
    this.#hardState = contents.hardState;
    this.#markedIndex = start.index;
    this.#lastIndex = contents.entries.at(-1)?.index ?? start.index;
    // The node crashed before it installed the received database.
    const received = this.received.get(start.index);
    if (received !== undefined && this.database.consistentIndex < start.index) this.database = received;
    return { snapshot, hardState: contents.hardState, entries: contents.entries };
  }

  get #last(): Segment {
    return must(this.#segments.at(-1), () => "the log has no segments");
  }

  #begin(name: SegmentName): void {
    const bytes = new Uint8Array(ALLOCATED_BYTES);
    this.#segments.push({ name, bytes, durable: bytes.slice(), length: 0, synced: 0 });
    this.#encoder.writeHead(
      encodeMetadata(this.#metadata),
      isEmptyHardState(this.#hardState) ? undefined : this.#hardState,
    );
    this.#flush();
  }

  #flush(): void {
    const last = this.#last;
    const bytes = this.#encoder.take();
    const end = last.length + bytes.length;
    if (end > last.bytes.length) last.bytes = grow(last.bytes, end);
    last.bytes.set(bytes, last.length);
    last.length = end;
  }
}

/** Returns a copy of at least `length` bytes. */
function grow(bytes: Uint8Array, length: number): Uint8Array {
  const larger = new Uint8Array(Math.max(bytes.length, length));
  larger.set(bytes);
  return larger;
}
