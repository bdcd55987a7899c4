/**
 * Serializes changes for the writer. A buffer is transferred to its thread without copying, whereas objects would be cloned
 * one by one. Pure.
 */
import { assert } from "#lib/assert.ts";
import { type BackendBucket, BUCKETS } from "../backend.ts";

const PUT_REVISION = 1;
const PUT_TOMBSTONE = 2;
const DELETE_REVISION = 3;
const PUT = 4;
const DELETE = 5;

/** Each change starts with its kind and two numbers: main and sub, or bucket and key length. */
const HEAD_BYTES = 1 + 8 + 8;
const LENGTH_BYTES = 4;

const BYTES_MIN = 16 * 1024;

export class BatchWriter {
  #bytes = new Uint8Array(BYTES_MIN);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    this.#writeHead(isTombstone ? PUT_TOMBSTONE : PUT_REVISION, main, sub, LENGTH_BYTES + value.length);
    this.#writeValue(value);
  }

  deleteRevision(main: number, sub: number): void {
    this.#writeHead(DELETE_REVISION, main, sub, 0);
  }

  put(bucket: BackendBucket, key: string, value: Uint8Array): void {
    this.#writeHead(PUT, BUCKETS.indexOf(bucket), key.length, key.length + LENGTH_BYTES + value.length);
    this.#writeKey(key);
    this.#writeValue(value);
  }

  delete(bucket: BackendBucket, key: string): void {
    this.#writeHead(DELETE, BUCKETS.indexOf(bucket), key.length, key.length);
    this.#writeKey(key);
  }

  /** Hands the written bytes over to the caller and starts a new buffer. */
  take(): Uint8Array<ArrayBuffer> {
    const taken = this.#bytes.subarray(0, this.#length);
    // The next batch is usually about as long, and growing step by step would copy it several times.
    this.#bytes = new Uint8Array(Math.max(BYTES_MIN, Math.ceil(taken.length * 1.25)));
    this.#view = new DataView(this.#bytes.buffer);
    this.#length = 0;
    return taken;
  }

  #writeHead(kind: number, first: number, second: number, more: number): void {
    this.#reserve(HEAD_BYTES + more);
    this.#bytes[this.#length] = kind;
    this.#view.setFloat64(this.#length + 1, first);
    this.#view.setFloat64(this.#length + 9, second);
    this.#length += HEAD_BYTES;
  }

  #writeKey(key: string): void {
    for (let i = 0; i < key.length; i += 1) this.#bytes[this.#length + i] = key.charCodeAt(i);
    this.#length += key.length;
  }

  #writeValue(value: Uint8Array): void {
    this.#view.setUint32(this.#length, value.length);
    this.#bytes.set(value, this.#length + LENGTH_BYTES);
    this.#length += LENGTH_BYTES + value.length;
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#bytes.length) return;
    const bytes = new Uint8Array(Math.max(this.#bytes.length * 2, this.#length + more));
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}

/** Receives the changes of a batch in order. Keys and values are views into the batch. */
export interface BatchTarget {
  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void;
  deleteRevision(main: number, sub: number): void;
  put(bucket: BackendBucket, key: Uint8Array, value: Uint8Array): void;
  delete(bucket: BackendBucket, key: Uint8Array): void;
}

export function readBatch(bytes: Uint8Array, target: BatchTarget): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  const take = (length: number): Uint8Array => {
    at += length;
    return bytes.subarray(at - length, at);
  };
  const value = (): Uint8Array => {
    const length = view.getUint32(at);
    at += LENGTH_BYTES;
    return take(length);
  };
  while (at < bytes.length) {
    const kind = bytes[at];
    const first = view.getFloat64(at + 1);
    const second = view.getFloat64(at + 9);
    at += HEAD_BYTES;
    switch (kind) {
      case PUT_REVISION:
      case PUT_TOMBSTONE:
        target.putRevision(first, second, kind === PUT_TOMBSTONE, value());
        break;
      case DELETE_REVISION:
        target.deleteRevision(first, second);
        break;
      default: {
        const bucket = BUCKETS[first];
        assert(
          bucket !== undefined && (kind === PUT || kind === DELETE),
          () => `invalid batch operation ${kind} for ${first}`,
        );
        const key = take(second);
        if (kind === PUT) target.put(bucket, key, value());
        else target.delete(bucket, key);
      }
    }
  }
}
