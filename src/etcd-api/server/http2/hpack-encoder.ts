/** Encodes HPACK header blocks. Pure. Source: RFC 7541 §4.2, §5, §6. */
import { HeaderTable } from "./header-table.ts";
import { HEADER_TABLE_BYTES } from "./http2.ts";
import { getHuffmanLength, huffmanEncode } from "./huffman.ts";

/** Only these headers enter the dynamic table, because their values repeat. */
const INDEXED: ReadonlySet<string> = new Set([
  "content-type",
  "grpc-status",
  "grpc-encoding",
  "grpc-accept-encoding",
]);
/** The largest size of an encoded integer. */
const NUMBER_BYTES_MAX = 5;

export class HpackEncoder {
  readonly #table = new HeaderTable(HEADER_TABLE_BYTES);
  #tableBytesMax = HEADER_TABLE_BYTES;
  /** The smallest table size since the last block, or undefined if no size update is due. */
  #announce: number | undefined;
  /** The cache of `encodeConstant`, which is valid until the table changes. */
  readonly #blocks = new Map<readonly string[], Uint8Array>();
  #blocksGeneration = 0;
  #out = new Uint8Array(256);
  #at = 0;

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. */
  limitTable(bytesMax: number): void {
    const limit = Math.min(bytesMax, HEADER_TABLE_BYTES);
    if (limit === this.#tableBytesMax) return;
    this.#announce = Math.min(this.#announce ?? limit, limit);
    this.#tableBytesMax = limit;
    this.#table.resize(limit);
    this.#blocks.clear();
  }

  /**
   * Encodes a header block. Blocks must be sent in the order in which they are encoded.
   * @param headers Alternating lower-case names and values, with characters up to U+00FF.
   * @returns a view that the next call overwrites.
   */
  encode(headers: readonly string[]): Uint8Array {
    this.#at = 0;
    if (this.#announce !== undefined) {
      if (this.#announce < this.#tableBytesMax) this.#writeInteger(0x20, 0x1f, this.#announce);
      this.#writeInteger(0x20, 0x1f, this.#tableBytesMax);
      this.#announce = undefined;
    }
    for (let at = 0; at < headers.length; at += 2)
      this.#writeHeader(headers[at] ?? "", headers[at + 1] ?? "");
    return this.#out.subarray(0, this.#at);
  }

  /** Like `encode`, but caches a block that leaves the table unchanged. `headers` must be one of a few constants. */
  encodeConstant(headers: readonly string[]): Uint8Array {
    if (this.#blocksGeneration !== this.#table.generation) {
      this.#blocks.clear();
      this.#blocksGeneration = this.#table.generation;
    }
    const cached = this.#blocks.get(headers);
    if (cached !== undefined) return cached;
    const isAnnouncing = this.#announce !== undefined;
    const block = this.encode(headers);
    if (!isAnnouncing && this.#blocksGeneration === this.#table.generation) {
      this.#blocks.set(headers, block.slice());
    }
    return block;
  }

  #writeHeader(name: string, value: string): void {
    const index = this.#table.indexOf(name, value);
    if (index > 0) {
      this.#writeInteger(0x80, 0x7f, index);
      return;
    }
    const nameIndex = this.#table.indexOfName(name);
    if (INDEXED.has(name)) {
      this.#writeInteger(0x40, 0x3f, nameIndex);
      this.#table.add(name, value);
    } else this.#writeInteger(0x00, 0x0f, nameIndex);
    if (nameIndex === 0) this.#writeString(name);
    this.#writeString(value);
  }

  #writeString(text: string): void {
    const packed = getHuffmanLength(text);
    const isPacked = packed < text.length;
    this.#writeInteger(isPacked ? 0x80 : 0, 0x7f, isPacked ? packed : text.length);
    this.#reserve(text.length);
    if (isPacked) this.#at = huffmanEncode(text, this.#out, this.#at);
    else for (let at = 0; at < text.length; at++) this.#out[this.#at++] = text.charCodeAt(at);
  }

  /** @param bits The flag bits of the first byte. @param mask The bits that hold the integer's prefix. */
  #writeInteger(bits: number, mask: number, value: number): void {
    this.#reserve(NUMBER_BYTES_MAX);
    if (value < mask) {
      this.#out[this.#at++] = bits | value;
      return;
    }
    this.#out[this.#at++] = bits | mask;
    let rest = value - mask;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.#out[this.#at++] = (rest % 0x80) | 0x80;
    this.#out[this.#at++] = rest;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#out.length) return;
    const larger = new Uint8Array(Math.max(this.#out.length * 2, this.#at + bytes));
    larger.set(this.#out.subarray(0, this.#at));
    this.#out = larger;
  }
}
