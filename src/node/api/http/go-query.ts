/**
 * Parses parameters like Go's `net/url`, `net/http`, `mime` and `strconv`. Error messages are Go's, because v2 clients
 * see them. Pure. Source: Go `net/url/url.go` parseQuery, `net/http/request.go` parsePostForm.
 */

import { decodeLikeGo, decodeRawText } from "#lib/bytes/raw-text.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { goQuote } from "#lib/go/quote.ts";

/** The first value of each parameter, and the parse error if there was one. */
export interface Parameters {
  readonly values: ReadonlyMap<string, string>;
  readonly error: string | undefined;
}

/** A query or form with more parameters is rejected. The API knows fewer than 20 names. */
const PARAMETERS_MAX = 1000;

const NONE: Parameters = { values: new Map(), error: undefined };

/** Parses a query or a URL-encoded body, such as `a=1&b=2`. */
export function parseParameters(text: string): Parameters {
  if (text === "") return NONE;
  const pieces = text.split("&", PARAMETERS_MAX + 1);
  if (pieces.length > PARAMETERS_MAX) return { ...NONE, error: `more than ${PARAMETERS_MAX} parameters` };
  const values = new Map<string, string>();
  let error: string | undefined;
  for (const piece of pieces) {
    if (piece.includes(";")) {
      error = "invalid semicolon separator in query";
      continue;
    }
    if (piece === "") continue;
    const at = piece.indexOf("=");
    const name = unescapeQuery(at === -1 ? piece : piece.slice(0, at));
    const value = unescapeQuery(at === -1 ? "" : piece.slice(at + 1));
    const broken = typeof name !== "string" ? name : value;
    if (typeof name !== "string" || typeof value !== "string") error ??= (broken as BrokenEscape).message;
    else if (!values.has(name)) values.set(name, value);
  }
  return { values, error };
}

/** Returns all values of one parameter, skipping malformed pairs. */
export function getParameterValues(query: string, name: string): readonly string[] {
  return query
    .split("&", PARAMETERS_MAX)
    .map((piece) => parseParameters(piece).values.get(name))
    .filter((value) => value !== undefined);
}

/** Merges the parameters of a body and a query. The body's parameters and error take precedence. */
export function joinParameters(body: Parameters, query: Parameters): Parameters {
  if (body.values.size === 0 && body.error === undefined) return query;
  if (query.values.size === 0 && query.error === undefined) return body;
  return { values: new Map([...query.values, ...body.values]), error: body.error ?? query.error };
}

/** A `%` that is not followed by two hex digits. */
export interface BrokenEscape {
  readonly message: string;
}

const BROKEN_ESCAPE = /%(?![0-9a-f]{2})/i;

/** Decodes a name or value of a query, in which `+` means a space. */
function unescapeQuery(text: string): string | BrokenEscape {
  return unescapePercent(text.includes("+") ? replacePlusWithSpace(text) : text, text);
}

/** Works on bytes, because a form may contain millions of plus signs and `replaceAll` allocates for each match. */
function replacePlusWithSpace(text: string): string {
  const bytes = utf8Encode(text);
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === PLUS) bytes[at] = SPACE;
  return utf8Decode(bytes);
}

/**
 * Decodes percent escapes. Invalid UTF-8 becomes U+FFFD.
 * @param original The text that an error message quotes.
 */
export function unescapePercent(text: string, original = text): string | BrokenEscape {
  if (!text.includes("%")) return text;
  const broken = BROKEN_ESCAPE.exec(text);
  if (broken !== null) {
    const escape = utf8Encode(original.slice(broken.index, broken.index + 4)).subarray(0, 3);
    return { message: `invalid URL escape ${goQuote(decodeRawText(escape))}` };
  }
  try {
    return decodeURIComponent(text);
  } catch {
    return decodeLikeGo(unescapeToBytes(text));
  }
}

function unescapeToBytes(text: string): Uint8Array {
  const source = utf8Encode(text);
  const bytes = new Uint8Array(source.length);
  let length = 0;
  for (let at = 0; at < source.length; at++) {
    const byte = source[at] ?? 0;
    if (byte === PERCENT) {
      bytes[length++] = parseHexDigit(source[at + 1]) * 16 + parseHexDigit(source[at + 2]);
      at += 2;
    } else bytes[length++] = byte;
  }
  return bytes.subarray(0, length);
}

const SPACE = 0x20;
const PERCENT = 0x25;
const PLUS = 0x2b;

const parseHexDigit = (digit = 0): number => (digit & 0xf) + (digit > 0x39 ? 9 : 0);

const UINT64_MAX = 2n ** 64n - 1n;

/** Go's `strconv.ParseUint(text, 10, 64)`. Returns undefined for invalid input. */
export function parseUint(text: string): bigint | undefined {
  if (!/^\d+$/.test(text)) return undefined;
  const value = BigInt(text.length > 32 ? text.replace(/^0+(?=\d)/, "").slice(0, 32) : text);
  return value > UINT64_MAX ? undefined : value;
}

const TOKEN = "[!#$%&'*+\\-.^_`|~0-9A-Za-z]+";
const MEDIA_TYPE = new RegExp(`^\\s*(${TOKEN})?`);
const MEDIA_SUBTYPE = new RegExp(`^/(${TOKEN})?`);
const MEDIA_PARAMETER = new RegExp(`^\\s*;\\s*(${TOKEN})\\s*=\\s*(?:${TOKEN}|"(?:[^"\\\\\\r\\n]|\\\\.)*")`);

/** Returns the lower-case type of a `Content-Type` header without its parameters. */
export function parseMediaType(header: string): {
  readonly type: string;
  readonly error: string | undefined;
} {
  const end = header.indexOf(";");
  const base = (end === -1 ? header : header.slice(0, end)).trim().toLowerCase();
  const error = checkMediaType(base) ?? (end === -1 ? undefined : checkMediaParameters(header.slice(end)));
  return { type: base, error };
}

function checkMediaType(base: string): string | undefined {
  const type = MEDIA_TYPE.exec(base)?.[1];
  if (type === undefined) return "mime: no media type";
  const rest = base.slice(type.length);
  if (rest === "") return undefined;
  if (!rest.startsWith("/")) return "mime: expected slash after first token";
  const subtype = MEDIA_SUBTYPE.exec(rest)?.[1];
  if (subtype === undefined) return "mime: expected token after slash";
  return rest.length > subtype.length + 1 ? "mime: unexpected content after media subtype" : undefined;
}

function checkMediaParameters(parameters: string): string | undefined {
  const seen = new Set<string>();
  let rest = parameters;
  while (rest !== "") {
    const match = MEDIA_PARAMETER.exec(rest);
    // Go tolerates a trailing semicolon.
    if (match === null) return ["", ";"].includes(rest.trim()) ? undefined : "mime: invalid media parameter";
    const name = (match[1] ?? "").toLowerCase();
    if (seen.has(name)) return "mime: duplicate parameter name";
    seen.add(name);
    rest = rest.slice(match[0].length);
  }
  return undefined;
}
