/**
 * Finds where each JSON value ends in input that arrives in pieces, and limits what parsing the value may cost. The
 * splitter checks the structure. The parser must check literals and escapes. Pure.
 */

export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };

/** Invalid JSON, or JSON that exceeds a limit. The message is meant for the client. */
export class JsonError extends Error {}

/** More deeply nested values are rejected, as in Go's `encoding/json`. */
const DEPTH_MAX = 10_000;

/** A number with more characters is rejected at once. No field holds more than 20 digits. */
const NUMBER_LENGTH_MAX = 4096;

/** A longer name of a member is rejected. V8 hashes very long strings by their length, so parsing many takes quadratic time. */
const NAME_BYTES_MAX = 4096;

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const KEY = -1;
const VALUE = -2;

/** Indexed by byte: whether the byte can occur in a number, `true`, `false` or `null`. */
const IS_LITERAL = Array.from({ length: 256 }, (_, byte) =>
  /[-+.\dEaeflnrstu]/.test(String.fromCharCode(byte)),
);

export class JsonSplitter {
  /** The closing bracket of each open object or array. */
  readonly #closers: number[] = [];
  readonly #valuesMax: number;
  #values = 0;
  /** The token that must come next unless a bracket closes: `KEY`, `COLON`, `VALUE` or `COMMA`. */
  #expected = VALUE;
  #literalLength = 0;
  #nameBytes = 0;
  /** Whether the innermost object or array is still empty. */
  #isEmpty = false;
  #isInString = false;
  #isEscaped = false;

  /** @param valuesMax How many values a top-level value may contain. Each costs an allocation when it is parsed. */
  constructor(valuesMax = Number.POSITIVE_INFINITY) {
    this.#valuesMax = valuesMax;
  }

  /** Whether an object, array or string is open, so that the input must not end here. */
  get isIncomplete(): boolean {
    return this.#closers.length > 0 || this.#isInString;
  }

  /** Whether only white space has followed the last value. */
  get isBetweenValues(): boolean {
    return !this.isIncomplete && this.#literalLength === 0;
  }

  /**
   * Scans up to the end of the current value. The next call must continue with the bytes after that.
   * @returns The position after the value, or -1 if the value may continue in the next piece.
   * @throws JsonError
   */
  scan(bytes: Uint8Array): number {
    if (this.isBetweenValues) {
      this.#values = 0;
      this.#expected = VALUE;
    }
    for (let at = 0; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (this.#isInString) at = this.#skipString(bytes, at);
      else if (IS_LITERAL[byte] === true) this.#extendLiteral(byte);
      else {
        const endsLiteral = this.#literalLength > 0;
        this.#literalLength = 0;
        if (endsLiteral && this.isBetweenValues) return at;
        if (isSpace(byte)) {
          while (isSpace(bytes[at + 1])) at += 1;
          continue;
        }
        this.#readPunctuation(byte);
      }
      if (this.isBetweenValues) return at + 1;
    }
    return -1;
  }

  /** Skips the rest of a string. Returns the position of its closing quote, or the end of the piece. */
  #skipString(bytes: Uint8Array, from: number): number {
    let at = this.#isEscaped ? from + 1 : from;
    for (; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte === QUOTE) break;
      if (byte === BACKSLASH) at += 1;
      else if (byte < SPACE) throw unexpectedByteError(byte);
    }
    if (this.#expected === COLON) this.#nameBytes += at - from;
    if (this.#nameBytes > NAME_BYTES_MAX)
      throw new JsonError(`exceeded max of ${NAME_BYTES_MAX} bytes in a name`);
    this.#isInString = at >= bytes.length;
    this.#isEscaped = at > bytes.length;
    return at;
  }

  #extendLiteral(byte: number): void {
    if (this.#literalLength === 0) this.#startValue(byte);
    this.#literalLength += 1;
    if (this.#literalLength > NUMBER_LENGTH_MAX)
      throw new JsonError(`exceeded max of ${NUMBER_LENGTH_MAX} characters in numeric literal`);
  }

  #readPunctuation(byte: number): void {
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      this.#startValue(byte);
      if (this.#closers.length >= DEPTH_MAX) throw new JsonError("exceeded max depth");
      this.#closers.push(byte === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY);
      this.#expected = this.#nextMember;
      this.#isEmpty = true;
    } else if (byte === QUOTE) {
      if (this.#expected === KEY) this.#expected = COLON;
      else this.#startValue(byte);
      this.#isInString = true;
      this.#nameBytes = 0;
      this.#isEmpty = false;
    } else if (byte === COLON || byte === COMMA) {
      if (this.#expected !== byte) throw unexpectedByteError(byte);
      this.#expected = byte === COLON ? VALUE : this.#nextMember;
    } else if (byte === this.#closers.pop() && (this.#expected === COMMA || this.#isEmpty)) {
      this.#expected = COMMA;
      this.#isEmpty = false;
    } else throw unexpectedByteError(byte);
  }

  get #nextMember(): number {
    return this.#closers.at(-1) === CLOSE_OBJECT ? KEY : VALUE;
  }

  #startValue(byte: number): void {
    if (this.#expected !== VALUE) throw unexpectedByteError(byte);
    this.#expected = COMMA;
    this.#isEmpty = false;
    this.#values += 1;
    if (this.#values > this.#valuesMax) throw new JsonError(`exceeded max of ${this.#valuesMax} values`);
  }
}

/** Parses text that has passed a `JsonSplitter`, or that is short. @throws JsonError */
export function parseJson(text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new JsonError(`invalid JSON: ${error.message.toWellFormed()}`, { cause: error });
  }
}

const isSpace = (byte: number | undefined): boolean =>
  byte === SPACE || byte === 0x09 || byte === 0x0a || byte === 0x0d;

function unexpectedByteError(byte: number): JsonError {
  const name = byte > SPACE && byte < 0x7f ? `'${String.fromCharCode(byte)}'` : `byte 0x${byte.toString(16)}`;
  return new JsonError(`invalid JSON: unexpected ${name}`);
}
