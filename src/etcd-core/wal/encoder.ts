/** Encodes WAL records into frames, chained by their checksum. Pure. */
import { crc32c } from "@node-rs/crc32";
import { Writer } from "#etcd-api/proto/wire.ts";
import type { Entry, HardState } from "#raft/message.ts";
import { writeEntry } from "#raft/raftpb.ts";
import { encodeHardState } from "#raft/state-codec.ts";
import { computePadding, WAL_FRAME_HEAD_BYTES, writeFrameHead } from "./frame.ts";
import type { SnapshotMark } from "./interfaces.ts";
import { encodeMark, RecordType } from "./record.ts";

/** The maximum overhead of a record: type, checksum, and the tag and length of the data. */
const RECORD_HEAD_BYTES = 2 + 6 + 11;
/** A buffer that has grown beyond this size is not reused for the next batch. */
const KEPT_BYTES = 4 * 1024 * 1024;
const FIRST_BYTES = 64 * 1024;

/** Buffers records until `take`. Two buffers alternate, so the result of `take` is valid until the next call. */
export class RecordEncoder {
  /** CRC-32C of the data of all records so far. */
  #crc: number;
  #bytes = new Uint8Array(FIRST_BYTES);
  #other = new Uint8Array(FIRST_BYTES);
  #length = 0;
  readonly #entryWriter = new Writer(1024);

  /** @param crc The running checksum, 0 for a new log. */
  constructor(crc: number) {
    this.#crc = crc;
  }

  /** The bytes buffered since the last `take`. */
  get length(): number {
    return this.#length;
  }

  /** Writes a segment header: the running checksum, the metadata and the current hard state. */
  writeHead(metadata: Uint8Array, state: HardState | undefined): void {
    this.#reserve(WAL_FRAME_HEAD_BYTES + RECORD_HEAD_BYTES);
    const start = this.#length;
    this.#length += WAL_FRAME_HEAD_BYTES;
    this.#writeRecordHead(RecordType.crc);
    this.#closeFrame(start);
    this.#writeRecord(RecordType.metadata, metadata);
    if (state !== undefined) this.writeState(state);
  }

  writeEntry(entry: Entry): void {
    writeEntry(this.#entryWriter, entry);
    this.#writeRecord(RecordType.entry, this.#entryWriter.view());
  }

  writeState(state: HardState): void {
    this.#writeRecord(RecordType.state, encodeHardState(state));
  }

  writeMark(mark: SnapshotMark): void {
    this.#writeRecord(RecordType.snapshot, encodeMark(mark));
  }

  take(): Uint8Array {
    const taken = this.#bytes.subarray(0, this.#length);
    const next = this.#other;
    this.#other = this.#bytes.length > KEPT_BYTES ? new Uint8Array(FIRST_BYTES) : this.#bytes;
    this.#bytes = next;
    this.#length = 0;
    return taken;
  }

  #writeRecord(type: RecordType, data: Uint8Array): void {
    this.#crc = crc32c(data, this.#crc);
    this.#reserve(WAL_FRAME_HEAD_BYTES + RECORD_HEAD_BYTES + data.length + WAL_FRAME_HEAD_BYTES);
    const start = this.#length;
    this.#length += WAL_FRAME_HEAD_BYTES;
    this.#writeRecordHead(type);
    this.#bytes[this.#length++] = 0x1a;
    this.#writeVarint(data.length);
    this.#bytes.set(data, this.#length);
    this.#length += data.length;
    this.#closeFrame(start);
  }

  #writeRecordHead(type: RecordType): void {
    this.#bytes[this.#length++] = 0x08;
    this.#bytes[this.#length++] = type;
    this.#bytes[this.#length++] = 0x10;
    this.#writeVarint(this.#crc);
  }

  /** Ends the frame that began at `start`. */
  #closeFrame(start: number): void {
    const recordBytes = this.#length - start - WAL_FRAME_HEAD_BYTES;
    writeFrameHead(this.#bytes, start, recordBytes);
    const padding = computePadding(recordBytes);
    this.#bytes.fill(0, this.#length, this.#length + padding);
    this.#length += padding;
  }

  /** The value must be below 2^32. */
  #writeVarint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#length++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#bytes[this.#length++] = rest;
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}
