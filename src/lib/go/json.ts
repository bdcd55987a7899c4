/** Strings and times as Go's `encoding/json` writes them. Pure. */
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { escapeUnit } from "../terminal/printable.ts";

/** The characters that need escaping. Go also escapes `<`, `>`, `&`, U+2028 and U+2029. */
// oxlint-disable-next-line no-control-regex -- these are the characters that have to be escaped
const SPECIAL = /[\u0000-\u001f"\\<>&\u2028\u2029\ud800-\udfff\ufffd]/;
// oxlint-disable-next-line no-control-regex -- as above
const ESCAPED = /[\u0000-\u001f"\\<>&\u2028\u2029\ufffd]/g;

/** The two-character escapes. etcd is built with a Go version before 1.22, which has no short escape for \b and \f. */
const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
};

/**
 * Returns a quoted JSON string. A lone surrogate is written as the escape `\ufffd`. The character U+FFFD is also
 * written that way, because it usually stands for an invalid UTF-8 byte, and Go would keep that byte and write it as
 * `\ufffd`.
 */
export function toGoJsonString(text: string): string {
  if (!SPECIAL.test(text)) return `"${text}"`;
  const whole = text.toWellFormed();
  return `"${whole.length < LONG_TEXT ? whole.replace(ESCAPED, escapeCharacter) : escapeLong(whole)}"`;
}

const escapeCharacter = (c: string): string => SHORT[c] ?? escapeUnit(c);

/** From this length on, a callback for each escaped character could block the event loop. */
const LONG_TEXT = 16_384;

/**
 * Like `toGoJsonString`, but yields the result lazily in pieces, because escaping can make a text six times as long.
 */
export function* toGoJsonStringPieces(text: string): Generator<string, void, void> {
  yield '"';
  for (let from = 0; from < text.length;) {
    const splitsPair = (text.codePointAt(from + LONG_TEXT - 1) ?? 0) > 0xffff;
    const to = from + LONG_TEXT + (splitsPair ? 1 : 0);
    yield toGoJsonString(text.slice(from, to)).slice(1, -1);
    from = to;
  }
  yield '"';
}

/** Escapes a long text by copying its UTF-8 bytes and looking up the escapes in a table. */
function escapeLong(text: string): string {
  const ascii = Array.from({ length: 0x80 }, (_, code) => String.fromCharCode(code)).map((c) =>
    SPECIAL.test(c) ? utf8Encode(escapeCharacter(c)) : undefined,
  );
  const wide = new Map([
    [0xe280a8, utf8Encode("\\u2028")],
    [0xe280a9, utf8Encode("\\u2029")],
    [0xefbfbd, utf8Encode("\\ufffd")],
  ]);
  const bytes = utf8Encode(text);
  const escaped = new Uint8Array(text.length * 6);
  let length = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at] ?? 0;
    const escape =
      byte < 0x80 ? ascii[byte] : wide.get((byte << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0));
    if (escape === undefined) escaped[length++] = byte;
    else {
      for (let next = 0; next < escape.length; next += 1) escaped[length + next] = escape[next] ?? 0;
      length += escape.length;
      if (byte >= 0x80) at += 2;
    }
  }
  return utf8Decode(escaped, 0, length);
}

const SECOND = 1_000_000_000n;

/** Formats nanoseconds since 1970 in UTC, without trailing zeros (Go's `time.RFC3339Nano`). */
export function formatGoTime(at: bigint): string {
  let seconds = at / SECOND;
  let nanoseconds = at % SECOND;
  if (nanoseconds < 0n) {
    seconds -= 1n;
    nanoseconds += SECOND;
  }
  const text = new Date(Number(seconds) * 1000).toISOString().slice(0, 19);
  if (nanoseconds === 0n) return `${text}Z`;
  return `${text}.${nanoseconds.toString().padStart(9, "0").replace(/0+$/, "")}Z`;
}

const RFC3339 = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?:Z|([+-])(\d\d):(\d\d))$/;

/** Returns nanoseconds since 1970, or undefined if the text is not an RFC 3339 time. */
export function parseGoTime(text: string): bigint | undefined {
  const match = RFC3339.exec(text);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second, fraction = "", sign, offsetHours, offsetMinutes] = match;
  // Date.UTC would add 1900 to a year below 100.
  const date = new Date(0);
  date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  date.setUTCHours(Number(hour), Number(minute), Number(second));
  if (date.getUTCMonth() !== Number(month) - 1 || date.getUTCDate() !== Number(day)) return undefined;
  const offset = (Number(offsetHours ?? 0) * 60 + Number(offsetMinutes ?? 0)) * 60 * (sign === "-" ? -1 : 1);
  const nanoseconds = BigInt(fraction.slice(0, 9).padEnd(9, "0"));
  return (BigInt(date.getTime() / 1000) - BigInt(offset)) * SECOND + nanoseconds;
}
