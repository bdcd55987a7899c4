/**
 * Where a JSON value ends, and whether it is one, byte by byte as Go's `encoding/json` goes over it, with its words for
 * what is wrong: clients are shown those. It may be given in pieces. Pure. Source: Go `encoding/json/scanner.go`.
 */

/** What is wrong, in Go's words. */
export class GoJsonError extends Error {}

/** Values within values; Go stops there, too. */
const DEPTH_MAX = 10_000;

/** A number with more characters is rejected at once. No field holds more than 20 digits. */
export const NUMBER_LENGTH_MAX = 4096;

export const NUMBER_TOO_LONG: string = `exceeded max of ${NUMBER_LENGTH_MAX} characters in numeric literal`;

const State = {
  value: 0,
  valueOrEnd: 1,
  keyOrEnd: 2,
  key: 3,
  colon: 4,
  after: 5,
  string: 6,
  escape: 7,
  hex: 8,
  literal: 9,
  minus: 10,
  zero: 11,
  digits: 12,
  point: 13,
  fraction: 14,
  exponent: 15,
  exponentSign: 16,
  exponentDigits: 17,
} as const;
type State = (typeof State)[keyof typeof State];

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const LITERALS: Readonly<Record<number, string>> = { 0x74: "true", 0x66: "false", 0x6e: "null" };
/** What may follow a backslash. */
const ESCAPES = 'bfnrt\\/"u';
const KEY_EXPECTED = " looking for beginning of object key string";
const EXPONENT_EXPECTED = " in exponent of numeric literal";

export class GoJsonScanner {
  #state: State = State.value;
  /** Of the objects and arrays that are open: whether each is an object. */
  #open: boolean[] = [];
  #isKey = false;
  #word = "";
  /** Characters of the literal or number that were read, or hexadecimal digits that are to come. */
  #count = 0;
  readonly #valuesMax: number;
  #values = 0;

  /** @param valuesMax A top-level value that contains more values is rejected: each costs its reader an allocation. */
  constructor(valuesMax: number = Number.POSITIVE_INFINITY) {
    this.#valuesMax = valuesMax;
  }

  /**
   * Goes on to the end of the value that it is in, or of the next one; then it may be asked for another.
   * @returns Where the value ends; -1: it does not end here.
   * @throws GoJsonError
   */
  scan(bytes: Uint8Array, from: number): number {
    for (let at = from; at < bytes.length; at += 1) {
      if (this.#state === State.string) at = skipPlainText(bytes, at);
      else if (this.#state <= State.after) at = skipSpace(bytes, at);
      const ended = this.#step(bytes[at] ?? 0);
      if (ended !== "") {
        this.#state = State.value;
        this.#values = 0;
        return ended === "here" ? at + 1 : at;
      }
    }
    return -1;
  }

  /** Only white space has come since the last value. */
  get isBetween(): boolean {
    return this.#state === State.value && this.#open.length === 0;
  }

  /** No more comes. @returns whether what has come is a value: a number ends only there. @throws GoJsonError */
  finish(): boolean {
    return this.#step(SPACE) !== "";
  }

  /** @returns whether this byte is the last of a value, or the first one behind it. */
  #step(c: number): "" | "here" | "before" {
    switch (this.#state) {
      case State.value:
        return isSpace(c) ? "" : this.#begin(c);
      case State.valueOrEnd:
        if (isSpace(c)) return "";
        return c === CLOSE_ARRAY ? this.#close() : this.#begin(c);
      case State.keyOrEnd:
        if (isSpace(c)) return "";
        return c === CLOSE_OBJECT ? this.#close() : this.#key(c);
      case State.key:
        return isSpace(c) ? "" : this.#key(c);
      case State.colon:
        if (isSpace(c)) return "";
        if (c !== COLON) fail(c, " after object key");
        return this.#go(State.value);
      case State.after:
        return isSpace(c) ? "" : this.#after(c);
      case State.string:
        if (c === QUOTE) return this.#isKey ? this.#go(State.colon) : this.#end("here");
        if (c < SPACE) fail(c, " in string literal");
        return c === BACKSLASH ? this.#go(State.escape) : "";
      case State.escape:
        if (!ESCAPES.includes(String.fromCharCode(c))) fail(c, " in string escape code");
        this.#count = 4;
        return this.#go(c === 0x75 ? State.hex : State.string);
      case State.hex:
        if (!isHexDigit(c)) fail(c, " in \\u hexadecimal character escape");
        this.#count -= 1;
        return this.#count === 0 ? this.#go(State.string) : "";
      case State.literal:
        return this.#letter(c);
      default:
        return this.#number(c);
    }
  }

  #begin(c: number): "" {
    this.#values += 1;
    if (this.#values > this.#valuesMax) throw new GoJsonError(`exceeded max of ${this.#valuesMax} values`);
    this.#count = 0;
    switch (c) {
      case OPEN_OBJECT:
      case OPEN_ARRAY:
        if (this.#open.length >= DEPTH_MAX) throw new GoJsonError("exceeded max depth");
        this.#open.push(c === OPEN_OBJECT);
        return this.#go(c === OPEN_OBJECT ? State.keyOrEnd : State.valueOrEnd);
      case QUOTE:
        this.#isKey = false;
        return this.#go(State.string);
      case MINUS:
        return this.#go(State.minus);
      case ZERO:
        return this.#go(State.zero);
      default: {
        if (isDigit(c)) return this.#go(State.digits);
        const word = LITERALS[c];
        if (word === undefined) return fail(c, " looking for beginning of value");
        this.#word = word;
        this.#count = 1;
        return this.#go(State.literal);
      }
    }
  }

  #key(c: number): "" {
    if (c !== QUOTE) fail(c, KEY_EXPECTED);
    this.#isKey = true;
    return this.#go(State.string);
  }

  #letter(c: number): "" | "here" {
    const expected = this.#word[this.#count] ?? "";
    if (String.fromCharCode(c) !== expected)
      fail(c, ` in literal ${this.#word} (expecting ${quoteByte(expected.charCodeAt(0))})`);
    this.#count += 1;
    return this.#count === this.#word.length ? this.#end("here") : "";
  }

  #number(c: number): "" | "here" | "before" {
    const { digits, zero, point, fraction, exponent, exponentSign, exponentDigits } = State;
    this.#count += 1;
    if (this.#count > NUMBER_LENGTH_MAX) throw new GoJsonError(NUMBER_TOO_LONG);
    switch (this.#state) {
      case State.minus:
        if (!isDigit(c)) fail(c, " in numeric literal");
        return this.#go(c === ZERO ? zero : digits);
      case digits:
      case zero:
        if (this.#state === digits && isDigit(c)) return "";
        if (c === POINT) return this.#go(point);
        return isExponent(c) ? this.#go(exponent) : this.#endBefore(c);
      case point:
        if (!isDigit(c)) fail(c, " after decimal point in numeric literal");
        return this.#go(fraction);
      case fraction:
        if (isDigit(c)) return "";
        return isExponent(c) ? this.#go(exponent) : this.#endBefore(c);
      case exponent:
        if (c === MINUS || c === 0x2b) return this.#go(exponentSign);
        if (!isDigit(c)) fail(c, EXPONENT_EXPECTED);
        return this.#go(exponentDigits);
      case exponentSign:
        if (!isDigit(c)) fail(c, EXPONENT_EXPECTED);
        return this.#go(exponentDigits);
      default:
        return isDigit(c) ? "" : this.#endBefore(c);
    }
  }

  /** A value in an object or an array has ended. */
  #after(c: number): "" | "here" {
    const isObject = this.#open.at(-1) === true;
    if (c === COMMA) return this.#go(isObject ? State.key : State.value);
    if (c !== (isObject ? CLOSE_OBJECT : CLOSE_ARRAY))
      fail(c, isObject ? " after object key:value pair" : " after array element");
    return this.#close();
  }

  #close(): "" | "here" {
    this.#open.pop();
    return this.#end("here");
  }

  #end<Where extends "here" | "before">(where: Where): "" | Where {
    if (this.#open.length === 0) return where;
    return this.#go(State.after);
  }

  /** A number has ended with the byte before this one. */
  #endBefore(c: number): "" | "here" | "before" {
    if (this.#end("before") === "before") return "before";
    return isSpace(c) ? "" : this.#after(c);
  }

  #go(state: State): "" {
    this.#state = state;
    return "";
  }
}

/** @returns The position of the next byte that is special inside a string, or of the last byte. */
function skipPlainText(bytes: Uint8Array, from: number): number {
  const last = bytes.length - 1;
  for (let at = from; at < last; at += 1) {
    const c = bytes[at] ?? 0;
    if (c === QUOTE || c === BACKSLASH || c < SPACE) return at;
  }
  return last;
}

/** @returns The position of the next byte that is not white space, or of the last byte. */
function skipSpace(bytes: Uint8Array, from: number): number {
  const last = bytes.length - 1;
  let at = from;
  while (at < last && isSpace(bytes[at] ?? 0)) at += 1;
  return at;
}

/** @throws GoJsonError */
function fail(c: number, context: string): never {
  throw new GoJsonError(`invalid character ${quoteByte(c)}${context}`);
}

const isSpace = (c: number): boolean => c === SPACE || c === 0x09 || c === 0x0a || c === 0x0d;
const isDigit = (c: number): boolean => c >= 0x30 && c <= 0x39;
const isHexDigit = (c: number): boolean => isDigit(c) || (c >= 0x61 && c <= 0x66) || (c >= 0x41 && c <= 0x46);
const isExponent = (c: number): boolean => c === 0x65 || c === 0x45;

const SHORT: Readonly<Record<number, string>> = {
  0x07: "\\a",
  0x08: "\\b",
  0x09: "\\t",
  0x0a: "\\n",
  0x0b: "\\v",
  0x0c: "\\f",
  0x0d: "\\r",
  0x27: "\\'",
  0x5c: "\\\\",
};

/** One byte in single quotes, as the character of that number. */
export function quoteByte(c: number): string {
  const short = SHORT[c];
  if (short !== undefined) return `'${short}'`;
  if (c < SPACE || c === 0x7f) return `'\\x${c.toString(16).padStart(2, "0")}'`;
  const isHidden = (c >= 0x80 && c <= 0xa0) || c === 0xad;
  return `'${isHidden ? `\\u00${c.toString(16)}` : String.fromCharCode(c)}'`;
}
