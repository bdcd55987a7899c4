/**
 * Protocol buffers, as far as etcd's messages need them: varints, bytes and strings. Pure.
 *
 * A number that counts something (term, index, length) is a JavaScript number and must be a safe integer; an id of 64
 * bits is a bigint, put together from two halves of 32 bits. Source: protobuf.dev/programming-guides/encoding.
 */
import { RefusedError } from "../../lib/errors.ts";
import { rawOfText, textOfRaw } from "../../lib/raw-text.ts";
import { utf8Decode } from "../../lib/utf8.ts";

const WIRE_VARINT = 0;
const WIRE_FIXED64 = 1;
const WIRE_BYTES = 2;
const WIRE_FIXED32 = 5;
/** One bit for each. Groups (3 and 4) were given up before etcd began. */
const WIRE_TYPES = (1 << WIRE_VARINT) | (1 << WIRE_FIXED64) | (1 << WIRE_BYTES) | (1 << WIRE_FIXED32);

/** The highest field number there is. */
const FIELD_MAX = 0x1fff_ffff;

/**
 * How deep messages may lie in each other: twice as deep as the deepest transaction that etcd takes (128 operations,
 * each in two messages), and far from the end of the stack.
 */
const DEPTH_MAX = 600;

/** No bytes. */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** A message that is given as its bytes: a Writer takes them as they are. */
export interface Encoded {
  readonly encoded: Uint8Array;
}

/** What was decoded, or undefined where only bytes are there. */
export function decoded<T extends object>(message: T | Encoded | undefined): T | undefined {
  return message === undefined || "encoded" in message ? undefined : message;
}

// One number of 64 bits seen as two of 32: no arithmetic on bigints. Which half comes first is up to the machine.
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
 * It never reads past its end. Every method throws RefusedError `malformed_message` where the bytes are no such field.
 */
export class Reader {
  /** Of the field that `next` found. */
  field = 0;
  readonly #bytes: Uint8Array;
  readonly #what: string;
  readonly #end: number;
  readonly #depth: number;
  #at: number;
  #wireType = 0;
  /** The halves of the varint that was read last. */
  #low = 0;
  #high = 0;

  /** @param what The kind of message, for those who read that it is malformed. */
  constructor(bytes: Uint8Array, what: string, start = 0, end: number = bytes.length, depth = 0) {
    this.#bytes = bytes;
    this.#what = what;
    this.#at = start;
    this.#end = end;
    this.#depth = depth;
  }

  /** Goes to the next field; false at the end of the message. */
  next(): boolean {
    if (this.#at >= this.#end) return false;
    this.#varint();
    const wireType = this.#low & 7;
    this.#wireType = wireType;
    this.field = this.#high * 0x2000_0000 + (this.#low >>> 3);
    if (this.field === 0 || this.field > FIELD_MAX) throw this.refused(`there is no field ${this.field}`);
    if (((WIRE_TYPES >> wireType) & 1) === 0)
      throw this.refused(`field ${this.field} is of the unknown wire type ${wireType}`);
    return true;
  }

  /** A number that is a safe integer. */
  uint(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    if (this.#high > 0x1f_ffff) throw this.refused(`field ${this.field} is beyond 2^53`);
    return this.#high * 0x1_0000_0000 + this.#low;
  }

  /** A number of 64 bits without a sign. */
  uint64(): bigint {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    halves[LOW] = this.#low;
    halves[HIGH] = this.#high;
    return wide[0] ?? 0n;
  }

  /** A number of 64 bits with a sign. */
  int64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  /** A number of 64 bits without a sign, or the highest safe integer where it is beyond. */
  safeUint(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#high > 0x1f_ffff ? Number.MAX_SAFE_INTEGER : this.#high * 0x1_0000_0000 + this.#low;
  }

  /** A number of 64 bits with a sign, or the safe integer that is next to it where it is beyond. */
  safeInt(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    const value = (this.#high | 0) * 0x1_0000_0000 + this.#low;
    if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
    return value < Number.MIN_SAFE_INTEGER ? Number.MIN_SAFE_INTEGER : value;
  }

  /** A number of 32 bits with a sign, which a value of an enum is, too; bits above are dropped. */
  int32(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#low | 0;
  }

  /** A number of 32 bits without a sign; bits above are dropped. */
  uint32(): number {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#low;
  }

  /** One number of 32 bits with a sign, or any of them in one field: to the end of `list`. */
  int32s(list: number[]): void {
    if (this.#wireType !== WIRE_BYTES) {
      list.push(this.int32());
      return;
    }
    const length = this.#length();
    const end = this.#at;
    this.#at -= length;
    while (this.#at < end) {
      this.#varint();
      list.push(this.#low | 0);
    }
    if (this.#at !== end) throw this.refused(`field ${this.field} ends within a number`);
  }

  bool(): boolean {
    this.#expect(WIRE_VARINT, "a number");
    this.#varint();
    return this.#low !== 0 || this.#high !== 0;
  }

  /** A view into the bytes that are read, not a copy. */
  bytes(): Uint8Array {
    const length = this.#length();
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  /** Any bytes, of which none is lost (`src/lib/raw-text.ts`). */
  string(): string {
    const length = this.#length();
    return textOfRaw(this.#bytes, this.#at - length, this.#at);
  }

  /** Text for JSON: what is not UTF-8 becomes U+FFFD. */
  wellFormed(): string {
    const length = this.#length();
    return utf8Decode(this.#bytes, this.#at - length, this.#at);
  }

  /** The message that this field is. */
  message(what: string): Reader {
    const length = this.#length();
    if (this.#depth === DEPTH_MAX) throw this.refused(`messages lie in each other ${DEPTH_MAX} deep`);
    return new Reader(this.#bytes, what, this.#at - length, this.#at, this.#depth + 1);
  }

  /** Passes over the field: one of a later version. */
  skip(): void {
    switch (this.#wireType) {
      case WIRE_VARINT:
        this.#varint();
        break;
      case WIRE_BYTES:
        this.#length();
        break;
      case WIRE_FIXED64:
        this.#pass(8);
        break;
      default:
        this.#pass(4);
    }
  }

  /** What to throw where a field says what it cannot. */
  refused(why: string): RefusedError {
    return new RefusedError("malformed_message", `malformed ${this.#what}: ${why}`);
  }

  #expect(wireType: number, kind: string): void {
    if (this.#wireType !== wireType) throw this.refused(`field ${this.field} is not ${kind}`);
  }

  /** Reads a length and passes over as many bytes. */
  #length(): number {
    this.#expect(WIRE_BYTES, "bytes");
    this.#varint();
    const length = this.#high * 0x1_0000_0000 + this.#low;
    this.#pass(length);
    return length;
  }

  #pass(length: number): void {
    if (length > this.#end - this.#at) throw this.refused("it ends within a field");
    this.#at += length;
  }

  /** At most ten bytes; what is beyond 64 bits is dropped, as Go's generated code drops it. */
  #varint(): void {
    let byte = this.#byte();
    if (byte < 0x80) {
      this.#low = byte;
      this.#high = 0;
      return;
    }
    let low = byte & 0x7f;
    let high = 0;
    for (let shift = 7; shift < 70; shift += 7) {
      byte = this.#byte();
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
    throw this.refused("a number has more than ten bytes");
  }

  #byte(): number {
    const byte = this.#at < this.#end ? this.#bytes[this.#at] : undefined;
    if (byte === undefined) throw this.refused("it ends within a number");
    this.#at += 1;
    return byte;
  }
}

/** Bytes that the varint of an unsigned number takes. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

/** Bytes that the varint of an unsigned number of 64 bits takes. */
export function varintSize64(value: bigint): number {
  wide[0] = value;
  const high = halves[HIGH] ?? 0;
  const low = halves[LOW] ?? 0;
  return high === 0 ? varintSize(low) : varintSize(high * 0x1_0000_0000 + low);
}

/** What a Writer keeps between messages; a larger buffer is given back. */
const KEPT_BYTES = 1024 * 1024;

/** The most that one number takes with its tag. */
const FIELD_BYTES = 20;

/**
 * Writes the fields of one message after the other into a buffer that grows. There are two ways to use it: one writer
 * for many small messages (`finish` hands out a copy, `view` what is there, and it starts over), or one of a known size
 * for one message, which `take` hands out as it is.
 */
export class Writer {
  #bytes: Uint8Array;
  #at = 0;

  /** @param size Bytes of the message, where they are known. */
  constructor(size = 256) {
    this.#bytes = new Uint8Array(size + FIELD_BYTES);
  }

  /** Drops what was written. */
  clear(): void {
    this.#at = 0;
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#at;
  }

  /** A number of any kind that is a safe integer, not below 0. */
  uint(field: number, value: number): void {
    this.#room(FIELD_BYTES);
    this.#varint(field * 8);
    this.#varint(value);
  }

  /** A number of 64 bits, with a sign or without: bits above are dropped. */
  uint64(field: number, value: bigint): void {
    this.#room(FIELD_BYTES);
    this.#varint(field * 8);
    this.#varint64(value);
  }

  /** A number with a sign that is a safe integer. Below 0 it takes ten bytes, also where it has only 32 bits. */
  int(field: number, value: number): void {
    if (value < 0) this.uint64(field, BigInt(value));
    else this.uint(field, value);
  }

  /** Numbers with a sign in one field; none is no field. */
  int32s(field: number, values: readonly number[]): void {
    if (values.length === 0) return;
    const body = this.begin(field);
    for (const value of values) {
      this.#room(FIELD_BYTES);
      if (value < 0) this.#varint64(BigInt(value));
      else this.#varint(value);
    }
    this.end(body);
  }

  bool(field: number, value: boolean): void {
    this.#room(FIELD_BYTES);
    this.#varint(field * 8);
    this.#bytes[this.#at++] = value ? 1 : 0;
  }

  bytes(field: number, value: Uint8Array): void {
    this.head(field, value.length);
    this.raw(value);
  }

  string(field: number, value: string): void {
    this.head(field, value.length);
    const start = this.#at;
    this.#room(value.length);
    const bytes = this.#bytes;
    for (let i = 0; i < value.length; i += 1) {
      const code = value.charCodeAt(i);
      if (code >= 0x80) {
        // The length was a guess: back to where it was written.
        this.#at = start - varintSize(value.length) - varintSize(field * 8);
        this.bytes(field, rawOfText(value));
        return;
      }
      bytes[start + i] = code;
    }
    this.#at = start + value.length;
  }

  /** The head of a field of `length` bytes, which the caller writes next. */
  head(field: number, length: number): void {
    this.#room(FIELD_BYTES);
    this.#varint(field * 8 + WIRE_BYTES);
    this.#varint(length);
  }

  /** Opens a field whose length is not known yet. @returns What `end` wants. */
  begin(field: number): number {
    this.#room(FIELD_BYTES);
    this.#varint(field * 8 + WIRE_BYTES);
    this.#at += 1;
    return this.#at;
  }

  /** Closes the field that `begin` opened: all that was written since is in it. */
  end(start: number): void {
    const length = this.#at - start;
    if (length >= 0x80) {
      // One byte was kept for the length: make room for the rest of it.
      const more = varintSize(length) - 1;
      this.#room(more);
      this.#bytes.copyWithin(start + more, start, this.#at);
      this.#at = start - 1;
      this.#varint(length);
      this.#at += length;
    } else this.#bytes[start - 1] = length;
  }

  /** Bytes as they are. */
  raw(value: Uint8Array): void {
    this.#room(value.length);
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  /** A copy of what was written; the writer starts over. */
  finish(): Uint8Array {
    return this.view().slice();
  }

  /** What was written, as a view that is good until the next write; the writer starts over. */
  view(): Uint8Array {
    const message = this.#bytes.subarray(0, this.#at);
    this.#at = 0;
    if (this.#bytes.length > KEPT_BYTES) this.#bytes = new Uint8Array(256);
    return message;
  }

  /** What was written, without a copy; the writer must not be used any more. */
  take(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #room(more: number): void {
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

/** The most that a tag and a length take in front of bytes. */
const HEAD_BYTES = 6;

/** What a message with a long list has besides: a header, a count. */
const REST_BYTES = 256;

/**
 * For a message with this list in it, if that is more than the shared writer keeps room for: it need not grow, and what
 * was written can be taken without a copy.
 */
export function listWriter(list: readonly (object | Encoded)[]): Writer | undefined {
  let bytes = 0;
  for (const item of list) if ("encoded" in item) bytes += HEAD_BYTES + item.encoded.length;
  return bytes <= KEPT_BYTES ? undefined : new Writer(bytes + REST_BYTES);
}

const shared = new Writer();

/** The one writer of those who write a message and `finish` it at once. */
export function emptyWriter(): Writer {
  shared.clear();
  return shared;
}
