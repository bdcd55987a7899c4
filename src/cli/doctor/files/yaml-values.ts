/** Access to YAML documents whose shape is not known. */
import { loadYaml } from "#etcd-core/config/load-yaml.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { notUnderstoodError } from "./launch.ts";

/** Parses all documents that are not empty. @throws RefusedError for invalid YAML. */
export function readDocuments(text: string): readonly unknown[] {
  const { parseAllDocuments } = loadYaml();
  try {
    return parseAllDocuments(text, { merge: true, uniqueKeys: false, logLevel: "error" })
      .map((document): unknown => {
        if (document.errors[0] !== undefined) throw document.errors[0];
        return document.toJS();
      })
      .filter((document) => document !== null);
  } catch (failure) {
    throw notUnderstoodError(`it is not valid YAML: ${getErrorMessage(failure).replace(/:?\n.*/s, "")}`);
  }
}

/** Returns the entries of a mapping, or no entries for any other value. */
export function getMappingEntries(value: unknown): readonly (readonly [string, unknown])[] {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? Object.entries(value) : [];
}

/** Returns the value at a path of keys, or undefined if it is absent or null. */
function getValueAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((inner, key) => new Map(getMappingEntries(inner)).get(key), value) ?? undefined;
}

/** Returns the list at a path of keys. A single value is treated as a list of one. */
export function getListAt(value: unknown, ...path: readonly string[]): readonly unknown[] {
  return [getValueAt(value, ...path) ?? []].flat();
}

/** Returns the value at a path of keys as text, or an empty string if it is absent. */
export function getTextAt(value: unknown, ...path: readonly string[]): string {
  const found = getValueAt(value, ...path) ?? "";
  return typeof found === "string" ? found : JSON.stringify(found);
}

export function getTextsAt(value: unknown, ...path: readonly string[]): readonly string[] {
  return getListAt(value, ...path).map((each) => getTextAt(each));
}
