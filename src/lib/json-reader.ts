/**
 * Reads JSON from bytes, one piece after the other, in the order in which it stands there: for documents that are too
 * big for one string, too deep for recursion, or hold integers beyond 2^53. Pure.
 */
import { RefusedError } from "./errors.ts";
import { utf8Decode } from "./utf8.ts";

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

/** Strings up to so many bytes are looked for among those read before: mostly they are the keys of many like objects. */
const KNOWN_BYTES_MAX = 24;
const KNOWN_SLOTS = 256;

/** Digits of a whole number that a number holds for certain. */
const SAFE_DIGITS = 15;

export type JsonKind = "object" | "array" | "string" | "number" | "boolean" | "null";

/** Every method throws RefusedError `json` where something else stands. */
export class JsonReader {
  readonly #bytes: Uint8Array;
  #at = 0;
  /** The last string read, in a slot by its length and its ends. */
  readonly #known: string[] = [];
  /** Just inside an object or an array: no comma is due. */
  #isFirst = false;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** What the next value is. */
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

  /** Into an object; `key` leads on. */
  enterObject(): void {
    this.#take(0x7b, "an object");
    this.#isFirst = true;
  }

  /** The next key of the object; undefined when it has ended. */
  key(): string | undefined {
    if (!this.#next(0x7d)) return undefined;
    const key = this.string();
    this.#take(COLON, "a colon");
    return key;
  }

  /** Into an array; `element` leads on. */
  enterArray(): void {
    this.#take(0x5b, "an array");
    this.#isFirst = true;
  }

  /** True where the array goes on. */
  element(): boolean {
    return this.#next(0x5d);
  }

  string(): string {
    this.#take(QUOTE, "a string");
    let text = "";
    let start = this.#at;
    for (;;) {
      const byte = this.#bytes[this.#at];
      if (byte === undefined || byte < 0x20) throw this.#refused("the end of the string");
      if (byte === QUOTE) break;
      this.#at += 1;
      if (byte === BACKSLASH) {
        text += utf8Decode(this.#bytes, start, this.#at - 1) + this.#escape();
        start = this.#at;
      }
    }
    const rest = this.#text(start, this.#at);
    this.#at += 1;
    return text === "" ? rest : (text + rest).toWellFormed();
  }

  /** A whole number of up to 100 digits: the time to parse a bigint grows faster than its length. */
  integer(): bigint {
    const text = this.#word();
    if (!/^-?\d{1,100}$/.test(text)) throw this.#refused("a whole number");
    return BigInt(text);
  }

  /** A whole number that a number can hold. */
  safeInteger(): number {
    this.#space();
    let value = 0;
    let at = this.#at;
    for (let byte = this.#bytes[at]; byte !== undefined && isDigit(byte); byte = this.#bytes[at]) {
      value = value * 10 + byte - 0x30;
      at += 1;
    }
    const next = this.#bytes[at];
    const digits = at - this.#at;
    if (digits > 0 && digits <= SAFE_DIGITS && !(next !== undefined && isWordByte(next))) {
      this.#at = at;
      this.#isFirst = false;
      return value;
    }
    return this.#bigSafeInteger();
  }

  #bigSafeInteger(): number {
    const value = Number(this.integer());
    if (!Number.isSafeInteger(value)) throw this.#refused("a number below 2^53");
    return value;
  }

  boolean(): boolean {
    const text = this.#word();
    if (text !== "true" && text !== "false") throw this.#refused("true or false");
    return text === "true";
  }

  /** Passes over a null; false where something else stands. */
  skipNull(): boolean {
    if (this.kind !== "null") return false;
    if (this.#word() !== "null") throw this.#refused("null");
    return true;
  }

  /** Passes over a value, whatever it is. */
  skip(): void {
    let depth = 0;
    do {
      const byte = this.#peek();
      if (byte === 0x7b || byte === 0x5b) depth += 1;
      else if (byte === 0x7d || byte === 0x5d) depth -= 1;
      if (byte === QUOTE) this.#skipString();
      else if (
        byte === 0x7b ||
        byte === 0x5b ||
        byte === 0x7d ||
        byte === 0x5d ||
        byte === COMMA ||
        byte === COLON
      )
        this.#at += 1;
      else this.#word();
    } while (depth > 0);
    this.#isFirst = false;
  }

  /** There has to be nothing more. */
  end(): void {
    this.#space();
    if (this.#at < this.#bytes.length) throw this.#refused("the end");
  }

  #skipString(): void {
    for (this.#at += 1; this.#bytes[this.#at] !== QUOTE; this.#at += 1) {
      if (this.#bytes[this.#at] === BACKSLASH) this.#at += 1;
      if (this.#at >= this.#bytes.length) throw this.#refused("the end of the string");
    }
    this.#at += 1;
  }

  /** Decodes what stands there, or finds it among what was read before. */
  #text(start: number, end: number): string {
    const bytes = this.#bytes;
    const length = end - start;
    if (length === 0) return "";
    if (length > KNOWN_BYTES_MAX) return utf8Decode(bytes, start, end);
    const slot = (length * 31 + (bytes[start] ?? 0) * 7 + (bytes[end - 1] ?? 0)) % KNOWN_SLOTS;
    const known = this.#known[slot];
    if (known !== undefined && known.length === length && isAt(bytes, start, known)) return known;
    const text = utf8Decode(bytes, start, end);
    this.#known[slot] = text;
    return text;
  }

  #escape(): string {
    const letter = String.fromCharCode(this.#bytes[this.#at] ?? 0);
    this.#at += 1;
    const simple = ESCAPES[letter];
    if (simple !== undefined) return simple;
    const digits = utf8Decode(this.#bytes, this.#at, Math.min(this.#at + 4, this.#bytes.length));
    if (letter !== "u" || !/^[0-9a-fA-F]{4}$/.test(digits)) throw this.#refused("an escape");
    this.#at += 4;
    return String.fromCharCode(Number.parseInt(digits, 16));
  }

  /** A number, true, false or null. */
  #word(): string {
    this.#space();
    const start = this.#at;
    for (
      let byte = this.#bytes[this.#at];
      byte !== undefined && isWordByte(byte);
      byte = this.#bytes[this.#at]
    ) {
      this.#at += 1;
    }
    if (this.#at === start) throw this.#refused("a value");
    this.#isFirst = false;
    return utf8Decode(this.#bytes, start, this.#at);
  }

  /** True where one more follows, after its comma; false after the end. */
  #next(end: number): boolean {
    const byte = this.#peek();
    const wasFirst = this.#isFirst;
    this.#isFirst = false;
    if (byte === end) {
      this.#at += 1;
      return false;
    }
    if (!wasFirst) this.#take(COMMA, "a comma");
    return true;
  }

  #take(byte: number, what: string): void {
    if (this.#peek() !== byte) throw this.#refused(what);
    this.#at += 1;
    this.#isFirst = false;
  }

  #peek(): number {
    this.#space();
    return this.#bytes[this.#at] ?? 0;
  }

  #space(): void {
    for (
      let byte = this.#bytes[this.#at];
      byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
    ) {
      this.#at += 1;
      byte = this.#bytes[this.#at];
    }
  }

  #refused(what: string): RefusedError {
    return new RefusedError(
      "json",
      `not JSON as expected: ${what} was due at byte ${this.#at} of ${this.#bytes.length}`,
    );
  }
}

/** True where the bytes from `start` on are those of `text`, which has none beyond ASCII. */
function isAt(bytes: Uint8Array, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit !== bytes[start + at] || unit >= 0x80) return false;
  }
  return true;
}

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;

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
