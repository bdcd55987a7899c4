/** Access to YAML documents whose shape is not known. */
import { parseAllDocuments } from "yaml";
import { messageOf } from "#lib/errors.ts";
import { notUnderstood } from "./launch.ts";

/** Parses all documents that are not empty. @throws RefusedError for invalid YAML. */
export function readDocuments(text: string): readonly unknown[] {
  try {
    return parseAllDocuments(text, { merge: true, uniqueKeys: false, logLevel: "error" })
      .map((document): unknown => {
        if (document.errors[0] !== undefined) throw document.errors[0];
        return document.toJS();
      })
      .filter((document) => document !== null);
  } catch (failure) {
    throw notUnderstood(`it is not valid YAML: ${messageOf(failure).replace(/:?\n.*/s, "")}`);
  }
}

/** Returns the entries of a mapping, or no entries for any other value. */
export function entriesOf(value: unknown): readonly (readonly [string, unknown])[] {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? Object.entries(value) : [];
}

/** Returns the value at a path of keys, or undefined if it is absent or null. */
export function valueAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((inner, key) => new Map(entriesOf(inner)).get(key), value) ?? undefined;
}

/** Returns the list at a path of keys. A single value is treated as a list of one. */
export function listAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  return [valueAt(value, ...path) ?? []].flat();
}

/** Returns the value at a path of keys as text, or an empty string if it is absent. */
export function textAt(value: unknown, ...path: readonly string[]): string {
  const found = valueAt(value, ...path) ?? "";
  return typeof found === "string" ? found : JSON.stringify(found);
}

export function textsAt(value: unknown, ...path: readonly string[]): readonly string[] {
  return listAt(value, ...path).map((each) => textAt(each));
}
