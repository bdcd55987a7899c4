/**
 * A pull parser for JSON bytes. It handles documents that are too big for one string, too deep for recursion, or hold
 * integers beyond 2^53. Pure.
 */

import { utf8Decode } from "./bytes/utf8.ts";
import { RefusedError } from "./errors.ts";

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  "\\": "\\",
  "/": "/",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
/** The change of depth at each bracket. */
const NESTING = new Map(Array.from("{[]}", (bracket, at) => [bracket.charCodeAt(0), at < 2 ? 1 : -1]));

export type JsonKind = "object" | "array" | "string" | "number" | "boolean" | "null";

/** Every method throws RefusedError `json` on unexpected input. */
export class JsonReader {
  readonly #bytes: Uint8Array;
  #at = 0;
  /** True at the start of an object or array, where no comma is expected. */
  #isFirst = false;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** The kind of the next value. */
  get kind(): JsonKind {
    switch (this.#peek()) {
      case 0x7b:
        return "object";
      case 0x5b:
        return "array";
      case QUOTE:
        return "string";
      case 0x74:
      case 0x66:
        return "boolean";
      case 0x6e:
        return "null";
      default:
        return "number";
    }
  }

  /** Enters an object and yields its keys. The caller reads or skips each value. */
  *keys(): Generator<string, void, void> {
    this.enterObject();
    for (let key = this.key(); key !== undefined; key = this.key()) yield key;
  }

  /** Enters an object. Call `key` to iterate over it. */
  enterObject(): void {
    this.#expect(0x7b, "an object");
    this.#isFirst = true;
  }

  /** Returns the next key, or undefined at the end of the object. */
  key(): string | undefined {
    if (!this.#moveToNextItem(0x7d)) return undefined;
    const key = this.string();
    this.#expect(COLON, "a colon");
    return key;
  }

  /** Reads an array. @param read Reads one element. */
  list<T>(read: () => T): T[] {
    this.#expect(0x5b, "an array");
    this.#isFirst = true;
    const elements: T[] = [];
    while (this.#moveToNextItem(0x5d)) elements.push(read());
    return elements;
  }

  string(): string {
    this.#expect(QUOTE, "a string");
    let text = "";
    let start = this.#at;
    for (;;) {
      const byte = this.#bytes[this.#at];
      if (byte === undefined || byte < 0x20) throw this.#createSyntaxError("the end of the string");
      if (byte === QUOTE) break;
      this.#at += 1;
      if (byte === BACKSLASH) {
        text += utf8Decode(this.#bytes, start, this.#at - 1) + this.#readEscape();
        start = this.#at;
      }
    }
    const rest = utf8Decode(this.#bytes, start, this.#at);
    this.#at += 1;
    return text === "" ? rest : (text + rest).toWellFormed();
  }

  /**
   * Reads an integer of up to 100 digits. The length is limited because the time to parse a bigint grows faster than
   * its length.
   */
  integer(): bigint {
    const text = this.#readWord();
    if (!/^-?\d{1,100}$/.test(text)) throw this.#createSyntaxError("a whole number");
    return BigInt(text);
  }

  /** Reads an integer whose magnitude is below 2^53. */
  safeInteger(): number {
    const value = Number(this.integer());
    if (!Number.isSafeInteger(value)) throw this.#createSyntaxError("a number below 2^53");
    return value;
  }

  boolean(): boolean {
    const text = this.#readWord();
    if (text !== "true" && text !== "false") throw this.#createSyntaxError("true or false");
    return text === "true";
  }

  /** Skips a null. Returns false, and consumes nothing, for any other value. */
  skipNull(): boolean {
    if (this.kind !== "null") return false;
    if (this.#readWord() !== "null") throw this.#createSyntaxError("null");
    return true;
  }

  /** Skips a value of any kind. */
  skip(): void {
    let depth = 0;
    do {
      const byte = this.#peek();
      const nesting = NESTING.get(byte);
      depth += nesting ?? 0;
      if (byte === QUOTE) this.#skipString();
      else if (nesting !== undefined || byte === COMMA || byte === COLON) this.#at += 1;
      else this.#readWord();
    } while (depth > 0);
    this.#isFirst = false;
  }

  /** Checks that only white space remains. */
  end(): void {
    this.#skipSpace();
    if (this.#at < this.#bytes.length) throw this.#createSyntaxError("the end");
  }

  #skipString(): void {
    for (this.#at += 1; this.#bytes[this.#at] !== QUOTE; this.#at += 1) {
      if (this.#bytes[this.#at] === BACKSLASH) this.#at += 1;
      if (this.#at >= this.#bytes.length) throw this.#createSyntaxError("the end of the string");
    }
    this.#at += 1;
  }

  #readEscape(): string {
    const letter = String.fromCharCode(this.#bytes[this.#at] ?? 0);
    this.#at += 1;
    const simple = ESCAPES[letter];
    if (simple !== undefined) return simple;
    const digits = utf8Decode(this.#bytes, this.#at, Math.min(this.#at + 4, this.#bytes.length));
    if (letter !== "u" || !/^[0-9a-fA-F]{4}$/.test(digits)) throw this.#createSyntaxError("an escape");
    this.#at += 4;
    return String.fromCharCode(Number.parseInt(digits, 16));
  }

  /** Reads a number, true, false or null. */
  #readWord(): string {
    this.#skipSpace();
    const start = this.#at;
    for (
      let byte = this.#bytes[this.#at];
      byte !== undefined && isWordByte(byte);
      byte = this.#bytes[this.#at]
    ) {
      this.#at += 1;
    }
    if (this.#at === start) throw this.#createSyntaxError("a value");
    this.#isFirst = false;
    return utf8Decode(this.#bytes, start, this.#at);
  }

  /** Consumes a comma or the closing bracket. Returns true if another item follows. */
  #moveToNextItem(end: number): boolean {
    const byte = this.#peek();
    const wasFirst = this.#isFirst;
    this.#isFirst = false;
    if (byte === end) {
      this.#at += 1;
      return false;
    }
    if (!wasFirst) this.#expect(COMMA, "a comma");
    return true;
  }

  #expect(byte: number, what: string): void {
    if (this.#peek() !== byte) throw this.#createSyntaxError(what);
    this.#at += 1;
    this.#isFirst = false;
  }

  #peek(): number {
    this.#skipSpace();
    return this.#bytes[this.#at] ?? 0;
  }

  #skipSpace(): void {
    for (
      let byte = this.#bytes[this.#at];
      byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
    ) {
      this.#at += 1;
      byte = this.#bytes[this.#at];
    }
  }

  #createSyntaxError(what: string): RefusedError {
    return new RefusedError(
      "json",
      `invalid JSON: expected ${what} at byte ${this.#at} of ${this.#bytes.length}`,
    );
  }
}

/** Letters, digits, `+`, `-` and `.`. */
function isWordByte(byte: number): boolean {
  return (
    (byte >= 0x30 && byte <= 0x39) ||
    (byte >= 0x41 && byte <= 0x5a) ||
    (byte >= 0x61 && byte <= 0x7a) ||
    byte === 0x2b ||
    byte === 0x2d ||
    byte === 0x2e
  );
}
