/** Reads the JSON of v2 requests and auth records, accepting the same input as Go's `encoding/json`. Pure. */
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { type Json, JsonError, JsonSplitter, parseJson } from "../http/json-splitter.ts";

/** Parses the first value and ignores the rest, like Go's `json.Decoder`. Returns undefined for invalid JSON. */
export function parseFirstJsonValue(text: string): Json | undefined {
  const bytes = utf8Encode(text);
  try {
    const end = new JsonSplitter().scan(bytes);
    return parseJson(end === -1 ? text : utf8Decode(bytes, 0, end));
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/** Parses text that must be exactly one value, like Go's `json.Unmarshal`. */
export function parseSingleJsonValue(text: string): Json | JsonError {
  try {
    new JsonSplitter().scan(utf8Encode(text));
    return parseJson(text);
  } catch (error) {
    if (error instanceof JsonError) return error;
    throw error;
  }
}

/** Returns the last field of an object that has this name, ignoring case. */
export function findJsonField(value: Json, name: string): Json | undefined {
  if (!isObject(value)) return undefined;
  let found: Json | undefined;
  for (const [key, field] of Object.entries(value)) {
    if (key.toLowerCase() === name.toLowerCase()) found = field;
  }
  return found;
}

export function isObject(value: Json | undefined): value is { readonly [name: string]: Json } {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Go's name for the kind of a value. */
export function getGoKindName(value: Json): string {
  if (Array.isArray(value)) return "array";
  return typeof value === "boolean" ? "bool" : typeof value;
}
