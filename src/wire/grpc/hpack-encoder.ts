/** Headers to header blocks. Pure. Source: RFC 7541 §4.2, §5, §6. */
import { HeaderTable } from "./header-table.ts";
import { HEADER_TABLE_BYTES } from "./http2.ts";
import { huffmanEncode, huffmanLength } from "./huffman.ts";

/** Headers whose values come again and again; no others take room in the table. */
const KEPT: ReadonlySet<string> = new Set([
  "content-type",
  "grpc-status",
  "grpc-encoding",
  "grpc-accept-encoding",
]);
/** What a number of a block takes at most, with the string's length before it. */
const NUMBER_BYTES_MAX = 5;

export class HpackEncoder {
  readonly #table = new HeaderTable(HEADER_TABLE_BYTES);
  #tableBytesMax = HEADER_TABLE_BYTES;
  /** The least that was in force since the last block; undefined: nothing has changed. */
  #announce: number | undefined;
  /** Blocks of the lists that were encoded before, as long as they need no change. */
  readonly #blocks = new Map<readonly string[], Uint8Array>();
  #blocksGeneration = 0;
  #out = new Uint8Array(256);
  #at = 0;

  /** The decoder at the other end keeps no more (SETTINGS_HEADER_TABLE_SIZE). */
  limitTable(bytesMax: number): void {
    const limit = Math.min(bytesMax, HEADER_TABLE_BYTES);
    if (limit === this.#tableBytesMax) return;
    this.#announce = Math.min(this.#announce ?? limit, limit);
    this.#tableBytesMax = limit;
    this.#table.resize(limit);
    this.#blocks.clear();
  }

  /**
   * Blocks have to leave in the order in which they are encoded.
   * @param headers Names, in lower case, and values in turn; characters up to U+00FF.
   * @returns the block; not to be kept beyond the next call.
   */
  encode(headers: readonly string[]): Uint8Array {
    this.#at = 0;
    if (this.#announce !== undefined) {
      if (this.#announce < this.#tableBytesMax) this.#number(0x20, 0x1f, this.#announce);
      this.#number(0x20, 0x1f, this.#tableBytesMax);
      this.#announce = undefined;
    }
    for (let at = 0; at < headers.length; at += 2) this.#header(headers[at] ?? "", headers[at + 1] ?? "");
    return this.#out.subarray(0, this.#at);
  }

  /**
   * As `encode`, of a list that is sent over and over: where its block needs no change of the table, it is made once.
   * @param headers One of few lists, which are never changed.
   */
  encodeConstant(headers: readonly string[]): Uint8Array {
    if (this.#blocksGeneration !== this.#table.generation) {
      this.#blocks.clear();
      this.#blocksGeneration = this.#table.generation;
    }
    const known = this.#blocks.get(headers);
    if (known !== undefined) return known;
    const isAnnouncing = this.#announce !== undefined;
    const block = this.encode(headers);
    if (!isAnnouncing && this.#blocksGeneration === this.#table.generation) {
      this.#blocks.set(headers, block.slice());
    }
    return block;
  }

  #header(name: string, value: string): void {
    const index = this.#table.indexOf(name, value);
    if (index > 0) {
      this.#number(0x80, 0x7f, index);
      return;
    }
    const nameIndex = this.#table.indexOfName(name);
    if (KEPT.has(name)) {
      this.#number(0x40, 0x3f, nameIndex);
      this.#table.add(name, value);
    } else this.#number(0x00, 0x0f, nameIndex);
    if (nameIndex === 0) this.#string(name);
    this.#string(value);
  }

  #string(text: string): void {
    const packed = huffmanLength(text);
    const isPacked = packed < text.length;
    this.#number(isPacked ? 0x80 : 0, 0x7f, isPacked ? packed : text.length);
    this.#reserve(text.length);
    if (isPacked) this.#at = huffmanEncode(text, this.#out, this.#at);
    else for (let at = 0; at < text.length; at++) this.#out[this.#at++] = text.charCodeAt(at);
  }

  /** @param bits What the first byte says besides. @param mask The bits of it that are the number's. */
  #number(bits: number, mask: number, value: number): void {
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
