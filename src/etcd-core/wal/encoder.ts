/** Encodes WAL records into frames, chained by their checksum. Pure. */
import { crc32c } from "@node-rs/crc32";
import { Writer } from "#etcd-api/proto/wire.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { writeEntry } from "#raft/codecs/raftpb.ts";
import { encodeHardState } from "#raft/codecs/state-codec.ts";
import type { Entry, HardState } from "#raft/message.ts";
import { computePadding, WAL_FRAME_HEAD_BYTES, writeFrameHead } from "./frame.ts";
import type { SnapshotMark } from "./interfaces.ts";
import { encodeMark, RecordType } from "./record.ts";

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
  readonly #headWriter = new Writer();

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
    this.#writeRecord(RecordType.crc, EMPTY_BYTES);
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

  /** Writes disk.proto's WalRecord by hand, because every entry has one (docs/internals/libraries.md). */
  #writeRecord(type: RecordType, data: Uint8Array): void {
    this.#crc = crc32c(data, this.#crc);
    this.#headWriter.uint(1, type);
    this.#headWriter.uint(2, this.#crc);
    if (type !== RecordType.crc) this.#headWriter.head(3, data.length);
    const head = this.#headWriter.view();
    const recordBytes = head.length + data.length;
    const frameBytes = WAL_FRAME_HEAD_BYTES + recordBytes + computePadding(recordBytes);
    this.#reserve(frameBytes);
    const headAt = this.#length + WAL_FRAME_HEAD_BYTES;
    writeFrameHead(this.#bytes, this.#length, recordBytes);
    this.#bytes.set(head, headAt);
    this.#bytes.set(data, headAt + head.length);
    this.#length += frameBytes;
    this.#bytes.fill(0, headAt + recordBytes, this.#length);
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}
