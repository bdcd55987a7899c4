/** Decodes HPACK header blocks. Pure. Source: RFC 7541 §3, §5, §6. */
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { getHeaderSize, HeaderTable } from "./header-table.ts";
import { ConnectionError, HEADER_TABLE_BYTES, Http2ErrorCode } from "./http2.ts";
import { huffmanDecode } from "./huffman.ts";

/** Larger integers are rejected. No valid index or length comes close. */
const NUMBER_MAX = 0x0fff_ffff;

export class HpackDecoder {
  /** Increases whenever the same block may decode differently than before. */
  get generation(): number {
    return this.#table.generation;
  }
  readonly #table = new HeaderTable(HEADER_TABLE_BYTES);
  readonly #listBytesMax: number;
  #bytes: Uint8Array = NONE;
  #at = 0;
  #end = 0;

  /** @param listBytesMax The limit on a block's decoded size (SETTINGS_MAX_HEADER_LIST_SIZE). */
  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /**
   * Decodes a header block. It must be called for every block, in order, because each can change the table.
   * @param onHeader Called for each header, even in a block that turns out to be too large or invalid.
   * @returns alternating names and values, or undefined if they exceed `listBytesMax`.
   * @throws ConnectionError, after which later blocks cannot be decoded.
   */
  decode(block: Uint8Array, onHeader?: (name: string, value: string) => void): string[] | undefined {
    this.#bytes = block;
    this.#at = 0;
    this.#end = block.length;
    const headers: string[] = [];
    let listBytes = 0;
    let isFirst = true;
    while (this.#at < this.#end) {
      const first = block[this.#at] ?? 0;
      if ((first & 0xe0) === 0x20) {
        if (!isFirst) throw compressionError("a table size update follows a header");
        this.#resize();
        continue;
      }
      isFirst = false;
      let name: string;
      let value: string;
      if (first >= 0x80) {
        const index = this.#readInteger(0x7f);
        name = this.#getName(index);
        value = this.#table.getValue(index);
      } else {
        const isIndexed = first >= 0x40;
        const index = this.#readInteger(isIndexed ? 0x3f : 0x0f);
        name = index === 0 ? this.#readString() : this.#getName(index);
        value = this.#readString();
        if (isIndexed) this.#table.add(name, value);
      }
      onHeader?.(name, value);
      listBytes += getHeaderSize(name, value);
      if (listBytes <= this.#listBytesMax) headers.push(name, value);
      else headers.length = 0;
    }
    this.#bytes = NONE;
    return listBytes <= this.#listBytesMax ? headers : undefined;
  }

  #resize(): void {
    const bytesMax = this.#readInteger(0x1f);
    if (bytesMax > HEADER_TABLE_BYTES)
      throw compressionError(`a table of ${bytesMax} bytes exceeds the advertised limit`);
    this.#table.resize(bytesMax);
  }

  #getName(index: number): string {
    const name = this.#table.getName(index);
    if (name === undefined) throw compressionError(`invalid header index ${index}`);
    return name;
  }

  /** Reads an integer. `mask` selects the bits of the first byte that hold its prefix. */
  #readInteger(mask: number): number {
    const first = (this.#bytes[this.#at++] ?? 0) & mask;
    if (first < mask) return first;
    let value = mask;
    for (let factor = 1; ; factor *= 0x80) {
      if (this.#at >= this.#end) throw compressionError("a header block ends within a number");
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 0x7f) * factor;
      // Checking the factor stops an endless run of zero digits.
      if (value > NUMBER_MAX || factor > NUMBER_MAX)
        throw compressionError("a number in a header block is too large");
      if (byte < 0x80) return value;
    }
  }

  #readString(): string {
    if (this.#at >= this.#end) throw compressionError("a header block ends before a string");
    const isHuffman = (this.#bytes[this.#at] ?? 0) >= 0x80;
    const length = this.#readInteger(0x7f);
    const from = this.#at;
    const to = from + length;
    if (to > this.#end) throw compressionError("a header block ends within a string");
    this.#at = to;
    if (!isHuffman) return decodeLatin1(this.#bytes.subarray(from, to));
    const text = huffmanDecode(this.#bytes, from, to);
    if (text === undefined) throw compressionError("a string in a header block has invalid Huffman coding");
    return text;
  }
}

const NONE: Uint8Array = new Uint8Array(0);

function compressionError(message: string): ConnectionError {
  return new ConnectionError(Http2ErrorCode.compressionError, message);
}
