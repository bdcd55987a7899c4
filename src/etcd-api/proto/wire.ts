/**
 * Reads and writes single protobuf fields, for the few codecs that every request passes through, and to split or join
 * long messages. All other messages use `codec.ts`. Pure.
 *
 * A count (term, index, length) is a JavaScript number and must be a safe integer. A 64-bit id is a bigint, assembled
 * from two 32-bit halves. Source: protobuf.dev/programming-guides/encoding.
 */

import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { RefusedError } from "#lib/errors.ts";

const WIRE_VARINT = 0;
const WIRE_FIXED64 = 1;
const WIRE_BYTES = 2;
const WIRE_FIXED32 = 5;
/** A bit mask of the supported wire types. Groups (3 and 4) were deprecated before etcd existed. */
const WIRE_TYPES = (1 << WIRE_VARINT) | (1 << WIRE_FIXED64) | (1 << WIRE_BYTES) | (1 << WIRE_FIXED32);

/** The highest valid field number. */
const FIELD_MAX = 0x1fff_ffff;

// Viewing a 64-bit number as two 32-bit halves avoids bigint arithmetic. Their order depends on endianness.
const wide = new BigUint64Array(1);
const halves = new Uint32Array(wide.buffer);
wide[0] = 1n;
const LOW = halves[0] === 1 ? 0 : 1;
const HIGH = 1 - LOW;

/**
 * Reads the fields of one message in the order in which they come:
 *
 * ```ts
 * const reader = new Reader(bytes, "entry");
 * while (reader.next()) {
 *   if (reader.field === 2) term = reader.uint();
 *   else reader.skip();
 * }
 * ```
 *
 * It never reads past its end. Every method throws RefusedError `malformed_message` for invalid input.
 */
export class Reader {
  /** Number of the current field. */
  field = 0;
  readonly #bytes: Uint8Array;
  readonly #messageName: string;
  readonly #end: number;
  #at: number;
  #wireType = 0;
  /** The halves of the varint that was read last. */
  #low = 0;
  #high = 0;

  /** @param messageName The kind of message, for error messages. */
  constructor(bytes: Uint8Array, messageName: string, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#messageName = messageName;
    this.#at = start;
    this.#end = end;
  }

  /** Advances to the next field. Returns false at the end of the message. */
  next(): boolean {
    if (this.#at >= this.#end) return false;
    this.#varint();
    const wireType = this.#low & 7;
    this.#wireType = wireType;
    this.field = this.#high * 0x2000_0000 + (this.#low >>> 3);
    if (this.field === 0 || this.field > FIELD_MAX)
      throw this.createError(`invalid field number ${this.field}`);
    if (((WIRE_TYPES >> wireType) & 1) === 0)
      throw this.createError(`field ${this.field} has the unknown wire type ${wireType}`);
    return true;
  }

  /** Reads an unsigned number, which must be a safe integer. */
  uint(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    if (this.#high > 0x1f_ffff) throw this.createError(`field ${this.field} is beyond 2^53`);
    return this.#high * 0x1_0000_0000 + this.#low;
  }

  uint64(): bigint {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    halves[LOW] = this.#low;
    halves[HIGH] = this.#high;
    return wide[0] ?? 0n;
  }

  int64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  /** Reads an enum value. Higher bits are dropped. */
  int32(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#low | 0;
  }

  bool(): boolean {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#low !== 0 || this.#high !== 0;
  }

  /** Returns a view into the input without copying. */
  bytes(): Uint8Array {
    const length = this.#readLength();
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  /** Reads bytes as a string with one character for each. */
  latin1(): string {
    const length = this.#readLength();
    return decodeLatin1(this.#bytes, this.#at - length, this.#at);
  }

  /** Returns a reader for the nested message in the current field. */
  message(messageName: string): Reader {
    const length = this.#readLength();
    return new Reader(this.#bytes, messageName, this.#at - length, this.#at);
  }

  /** Skips a field that must be bytes or a string. */
  skipBytes(): void {
    this.#readLength();
  }

  /** Skips a field that must be a number, or a packed list of numbers if `isList` is set. */
  skipNumbers(isList: boolean): void {
    if (isList && this.#wireType === WIRE_BYTES) {
      const list = this.message(this.#messageName);
      while (list.#at < list.#end) list.#varint();
    } else this.bool();
  }

  skip(): void {
    switch (this.#wireType) {
      case WIRE_VARINT:
        this.#varint();
        break;
      case WIRE_BYTES:
        this.#readLength();
        break;
      case WIRE_FIXED64:
        this.#advance(8);
        break;
      default:
        this.#advance(4);
    }
  }

  /** Creates the error for a malformed message. */
  createError(reason: string): RefusedError {
    return new RefusedError("malformed_message", `malformed ${this.#messageName}: ${reason}`);
  }

  #expect(wireType: number, kind: string): void {
    if (this.#wireType !== wireType) throw this.createError(`field ${this.field} is not ${kind}`);
  }

  /** Reads a length and skips that many bytes. */
  #readLength(): number {
    this.#expect(WIRE_BYTES, "bytes");
    this.#varint();
    const length = this.#high * 0x1_0000_0000 + this.#low;
    this.#advance(length);
    return length;
  }

  #advance(length: number): void {
    if (length > this.#end - this.#at) throw this.createError("it ends within a field");
    this.#at += length;
  }

  /** Reads at most ten bytes. Like Go's generated code, it drops bits beyond the 64th. */
  #varint(): void {
    let byte = this.#readByte();
    if (byte < 0x80) {
      this.#low = byte;
      this.#high = 0;
      return;
    }
    let low = byte & 0x7f;
    let high = 0;
    for (let shift = 7; shift < 70; shift += 7) {
      byte = this.#readByte();
      const part = byte & 0x7f;
      if (shift < 28) low |= part << shift;
      else if (shift === 28) {
        low |= part << 28;
        high = part >>> 4;
      } else high |= part << (shift - 32);
      if (byte < 0x80) {
        this.#low = low >>> 0;
        this.#high = high >>> 0;
        return;
      }
    }
    throw this.createError("a number has more than ten bytes");
  }

  #readByte(): number {
    const byte = this.#at < this.#end ? this.#bytes[this.#at] : undefined;
    if (byte === undefined) throw this.createError("it ends within a number");
    this.#at += 1;
    return byte;
  }
}

/** Returns the size in bytes of an unsigned varint. */
export function getVarintSize(value: number): number {
  if (value < 0x80) return 1;
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

/** Returns the encoded size of a field of `length` bytes whose tag is one byte. */
export const getFieldSize = (length: number): number => 1 + getVarintSize(length) + length;

/** Returns the size in bytes of a 64-bit varint, from 1 to 10. */
export function getVarintSize64(value: bigint): number {
  wide[0] = value;
  const high = halves[HIGH] ?? 0;
  const low = halves[LOW] ?? 0;
  return high === 0 ? getVarintSize(low) : getVarintSize(high * 0x1_0000_0000 + low);
}

/** A Writer releases a buffer larger than this after each message. */
const KEPT_BYTES = 1024 * 1024;

/** The maximum size of a number with its tag. */
const FIELD_BYTES = 20;

/**
 * Writes fields into a growing buffer. Either reuse one writer for many small messages with `finish` or `view`, or
 * create a writer of the right size for a single message and call `take`.
 */
export class Writer {
  #bytes: Uint8Array;
  #at = 0;

  /** @param size The expected size of the message in bytes. */
  constructor(size = 256) {
    this.#bytes = new Uint8Array(size + FIELD_BYTES);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#at;
  }

  /** Writes a non-negative safe integer. */
  uint(field: number, value: number): void {
    this.#reserve(FIELD_BYTES);
    this.#varint(field * 8);
    this.#varint(value);
  }

  /** Writes a signed or unsigned 64-bit number. Higher bits are dropped. */
  uint64(field: number, value: bigint): void {
    this.#reserve(FIELD_BYTES);
    this.#varint(field * 8);
    this.#varint64(value);
  }

  bool(field: number, value: boolean): void {
    this.#reserve(FIELD_BYTES);
    this.#varint(field * 8);
    this.#bytes[this.#at++] = value ? 1 : 0;
  }

  bytes(field: number, value: Uint8Array): void {
    this.head(field, value.length);
    this.raw(value);
  }

  /** Writes a string as one byte for each character. */
  latin1(field: number, text: string): void {
    const { length } = text;
    this.head(field, length);
    this.#reserve(length);
    const bytes = this.#bytes;
    const start = this.#at;
    for (let at = 0; at < length; at += 1) bytes[start + at] = text.charCodeAt(at);
    this.#at += length;
  }

  /** Writes the tag and length of a field. The caller must write `length` bytes next. */
  head(field: number, length: number): void {
    this.#reserve(FIELD_BYTES);
    this.#varint(field * 8 + WIRE_BYTES);
    this.#varint(length);
  }

  /** Opens a field whose length is not known yet. @returns The position to pass to `end`. */
  begin(field: number): number {
    this.#reserve(FIELD_BYTES);
    this.#varint(field * 8 + WIRE_BYTES);
    this.#at += 1;
    return this.#at;
  }

  /** Closes the field that `begin` opened. */
  end(start: number): void {
    const length = this.#at - start;
    if (length >= 0x80) {
      // Only one byte was reserved for the length.
      const more = getVarintSize(length) - 1;
      this.#reserve(more);
      this.#bytes.copyWithin(start + more, start, this.#at);
      this.#at = start - 1;
      this.#varint(length);
      this.#at += length;
    } else this.#bytes[start - 1] = length;
  }

  /** Appends bytes without a tag or length. */
  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  /** Returns a copy of the message and resets the writer. */
  finish(): Uint8Array {
    return this.view().slice();
  }

  /** Returns a view of the message, valid until the next write, and resets the writer. */
  view(): Uint8Array {
    const message = this.#bytes.subarray(0, this.#at);
    this.#at = 0;
    if (this.#bytes.length > KEPT_BYTES) this.#bytes = new Uint8Array(256);
    return message;
  }

  /** Returns the message without copying. The writer must not be used afterwards. */
  take(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #reserve(more: number): void {
    const needed = this.#at + more;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
  }

  #varint64(value: bigint): void {
    wide[0] = value;
    let low = halves[LOW] ?? 0;
    let high = halves[HIGH] ?? 0;
    while (high !== 0) {
      this.#bytes[this.#at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.#varint(low);
  }

  #varint(value: number): void {
    let rest = value;
    while (rest >= 0x8000_0000) {
      this.#bytes[this.#at++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    while (rest >= 0x80) {
      this.#bytes[this.#at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#bytes[this.#at++] = rest;
  }
}
