/**
 * Bodies of JSON as Go's `encoding/json` reads them, with its words for what is wrong: clients are shown those. Pure.
 * Source: Go `encoding/json/decode.go`.
 */

import { utf8Decode, utf8Encode } from "../../../lib/utf8.ts";
import { GoJsonError, GoJsonScanner, quoteByte } from "../http/go-json-scanner.ts";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };

export type ScanResult =
  | { readonly type: "value"; readonly value: Json; readonly rest: string }
  | { readonly type: "error"; readonly message: string };

/** The first value of a text, and what stands behind it. */
export function scanJson(text: string): ScanResult {
  const bytes = utf8Encode(text);
  const scanner = new GoJsonScanner();
  try {
    let end = scanner.scan(bytes, 0);
    // At the end Go tries how a space would go on: only within a token it is what is wrong.
    if (end === -1 && !scanner.isBetween && scanner.finish()) end = bytes.length;
    if (end === -1) return { type: "error", message: "unexpected end of JSON input" };
    const value = JSON.parse(utf8Decode(bytes, 0, end)) as Json;
    return { type: "value", value, rest: utf8Decode(bytes, end) };
  } catch (error) {
    if (error instanceof GoJsonError) return { type: "error", message: error.message };
    throw error;
  }
}

/** The one value that a text is. */
export function unmarshalJson(
  text: string,
): Exclude<ScanResult, { type: "value" }> | { type: "value"; value: Json } {
  const result = scanJson(text);
  if (result.type === "error") return result;
  const more = /[^ \t\r\n]/.exec(result.rest);
  if (more === null) return result;
  const byte = utf8Encode(more[0])[0] ?? 0;
  return { type: "error", message: `invalid character ${quoteByte(byte)} after top-level value` };
}

/** A field of an object: by its name, or failing that by its name in any case; the last one counts. */
export function fieldOf(value: Json, name: string): Json | undefined {
  if (!isObject(value)) return undefined;
  let found: Json | undefined;
  for (const [key, field] of Object.entries(value)) {
    if (key === name || key.toLowerCase() === name.toLowerCase()) found = field;
  }
  return found;
}

export function isObject(value: Json | undefined): value is { readonly [name: string]: Json } {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Go's name for the kind of a value. */
export function kindOf(value: Json): string {
  if (Array.isArray(value)) return "array";
  return typeof value === "boolean" ? "bool" : typeof value;
}
