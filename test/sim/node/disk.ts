/**
 * A node's disk: the bytes of its log, as `src/node/storage/wal` writes them, and its snapshots. What was written and not synced is
 * lost sector by sector when power is, in any pattern; recovery is the real one, on files made of what is left.
 */

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../src/lib/assert.ts";
import {
  EMPTY_HARD_STATE,
  type HardState,
  isEmptyHardState,
  type Snapshot,
} from "../../../src/node/raft/message.ts";
import type { StoredState } from "../../../src/node/replica/replica-options.ts";
import { readContents } from "../../../src/node/storage/wal/contents.ts";
import { RecordEncoder } from "../../../src/node/storage/wal/encoder.ts";
import type { SnapshotMark, WalWrite } from "../../../src/node/storage/wal/ports.ts";
import { formatSegmentName, type SegmentName } from "../../../src/node/storage/wal/segment-name.ts";
import { validMarks } from "../../../src/node/storage/wal/wal.ts";
import { encodeMetadata, type Metadata } from "../../../src/wire/proto/metadata.ts";
import { MemoryBackend } from "../../support/memory-backend.ts";
import type { Random } from "../random.ts";

/** What reaches the platter wholly or not at all. */
const SECTOR_BYTES = 512;
/** Allocated ahead, as zeros. */
const ALLOCATED_BYTES = 4096;
/** Segments are small, so that there are many. */
const SEGMENT_BYTES = 2000;

interface Segment {
  readonly name: SegmentName;
  /** As a running program reads it. */
  bytes: Uint8Array;
  /** As it is after a loss of power, but for sectors that made it all the same. */
  durable: Uint8Array;
  /** Written so far, and synced so far. */
  length: number;
  synced: number;
}

export class NodeDisk {
  /** Sectors of a loss of power that were lost, and those that were kept behind a lost one. */
  lostSectors = 0;
  keptSectors = 0;
  readonly #folder: string;
  readonly #metadata: Metadata;
  #segments: Segment[] = [];
  #released = 0;
  #encoder = new RecordEncoder(0);
  #hardState: HardState = EMPTY_HARD_STATE;
  #lastIndex = 0;
  readonly #snapshots = new Map<string, Snapshot>();
  /** What is durable of the v3 part. */
  database: MemoryBackend = new MemoryBackend();
  /** Databases that came with snapshots, by index, before they are in their place. */
  readonly received: Map<number, MemoryBackend> = new Map();

  /** @param folder Where files are made when the member recovers. */
  constructor(folder: string, metadata: Metadata) {
    this.#folder = folder;
    this.#metadata = metadata;
  }

  /** Begins a log: all of it is there, or there is none. */
  found(founding: WalWrite): void {
    this.#begin({ sequence: 0, index: 0 });
    this.#encoder.mark({ index: 0, term: 0, confState: undefined });
    this.write(founding);
    this.sync();
  }

  write({ entries, hardState }: WalWrite): void {
    for (const entry of entries) {
      this.#encoder.entry(entry);
      this.#lastIndex = entry.index;
    }
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      this.#encoder.state(hardState);
      this.#hardState = hardState;
    }
    this.#flush();
    if (this.#last.length < SEGMENT_BYTES) return;
    // The old one is cut to what it holds, and synced; the new one gets its name when its head is synced.
    this.sync();
    this.#last.durable = this.#last.bytes.slice(0, this.#last.length);
    this.#begin({ sequence: this.#last.name.sequence + 1, index: this.#lastIndex + 1 });
    this.sync();
  }

  mark(mark: SnapshotMark): void {
    this.#encoder.mark(mark);
    this.#lastIndex = Math.max(this.#lastIndex, mark.index);
    this.#flush();
  }

  sync(): void {
    const last = this.#last;
    if (last.synced === last.length) return;
    last.durable = last.bytes.slice();
    last.synced = last.length;
  }

  /** Written beside, synced and renamed: it is there, or it is not. */
  keepSnapshot(snapshot: Snapshot): void {
    this.#snapshots.set(`${snapshot.index} ${snapshot.term}`, { ...snapshot, data: snapshot.data.slice() });
  }

  /** Segments before the one with this index may go; and old snapshots. */
  release(index: number, keep: number): void {
    this.#released = Math.max(
      this.#released,
      this.#segments.findLastIndex(({ name }) => name.index < index),
    );
    while (this.#segments.length > keep && this.#released > 0) {
      this.#segments.shift();
      this.#released--;
    }
    const kept = [...this.#snapshots.keys()];
    for (const key of kept.slice(0, -keep)) this.#snapshots.delete(key);
  }

  /** The program ends, and with `losesPower` the machine. */
  crash(losesPower: boolean, random: Random): void {
    const last = this.#last;
    if (!losesPower) {
      this.sync();
      return;
    }
    const lossPermille = random.pick([100, 500, 1000]);
    const first = Math.floor(last.synced / SECTOR_BYTES) * SECTOR_BYTES;
    const durable = grown(last.durable, last.bytes.length);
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

  /**
   * What a member that starts finds; what it does not, is cut off.
   * @throws EnvironmentError where the files are damaged: they never are.
   */
  recover(): StoredState {
    rmSync(this.#folder, { recursive: true, force: true });
    mkdirSync(this.#folder, { recursive: true });
    for (const { name, durable } of this.#segments)
      writeFileSync(join(this.#folder, formatSegmentName(name)), durable);
    const marks = validMarks(this.#folder);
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
    this.#lastIndex = contents.entries.at(-1)?.index ?? start.index;
    // A crash came before what was received was in its place.
    const received = this.received.get(start.index);
    if (received !== undefined && this.database.consistentIndex < start.index) this.database = received;
    return { snapshot, hardState: contents.hardState, entries: contents.entries };
  }

  get #last(): Segment {
    return must(this.#segments.at(-1), () => "a log has a segment");
  }

  #begin(name: SegmentName): void {
    const bytes = new Uint8Array(ALLOCATED_BYTES);
    this.#segments.push({ name, bytes, durable: bytes.slice(), length: 0, synced: 0 });
    this.#encoder.head(
      encodeMetadata(this.#metadata),
      isEmptyHardState(this.#hardState) ? undefined : this.#hardState,
    );
    this.#flush();
  }

  #flush(): void {
    const last = this.#last;
    const bytes = this.#encoder.take();
    last.bytes = grown(last.bytes, last.length + bytes.length);
    last.bytes.set(bytes, last.length);
    last.length += bytes.length;
  }
}

/** A copy that is at least so long. */
function grown(bytes: Uint8Array, length: number): Uint8Array {
  const larger = new Uint8Array(Math.max(bytes.length, length));
  larger.set(bytes);
  return larger;
}
