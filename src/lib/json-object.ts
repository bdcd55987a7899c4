/** JSON objects from untrusted text. Pure. */

export type JsonObject = Readonly<Record<string, unknown>>;

/** Parses a JSON object. Returns undefined for invalid JSON and for any value other than an object. */
export function parseJsonObject(text: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
