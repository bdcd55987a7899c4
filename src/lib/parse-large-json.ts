/**
 * Parses JSON that may be too big for `JSON.parse`, because a string holds at most 512 MiB. Each object and array is
 * parsed on its own, with placeholders for the ones inside it. Pure.
 */
import { utf8Decode } from "./bytes/utf8.ts";

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** An object or array whose end has not been reached. */
interface Level {
  /** Its text so far, in which `[n]` stands for `inner[n]`. */
  text: string;
  readonly inner: unknown[];
}

/** @throws SyntaxError */
export function parseLargeJson(bytes: Uint8Array): unknown {
  const outer: Level[] = [];
  let level: Level = { text: "", inner: [] };
  let start = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at];
    if (byte === QUOTE) {
      at += 1;
      while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
    } else if (byte === 0x7b /* { */ || byte === 0x5b /* [ */) {
      level.text += `${utf8Decode(bytes, start, at)}[${level.inner.length}]`;
      outer.push(level);
      level = { text: "", inner: [] };
      start = at;
    } else if (byte === 0x7d /* } */ || byte === 0x5d /* ] */) {
      const parent = outer.pop();
      if (parent === undefined) throw new SyntaxError(`Unexpected bracket in JSON at position ${at}`);
      const value = JSON.parse(level.text + utf8Decode(bytes, start, at + 1)) as Record<string, unknown>;
      if (level.inner.length > 0)
        for (const key of Object.keys(value)) value[key] = resolvePlaceholder(value[key], level);
      parent.inner.push(value);
      level = parent;
      start = at + 1;
    }
  }
  if (outer.length > 0) throw new SyntaxError("Unexpected end of JSON input");
  return resolvePlaceholder(JSON.parse(level.text + utf8Decode(bytes, start)), level);
}

function resolvePlaceholder(value: unknown, { inner }: Level): unknown {
  return Array.isArray(value) ? inner[value[0] as number] : value;
}
