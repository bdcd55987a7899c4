/** Access to YAML documents whose shape is not known. */
import { loadYaml } from "#etcd-core/config/load-yaml.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { isJsonObject } from "#lib/json-object.ts";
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

/** Returns the list under a key. A single value is treated as a list of one. */
export function getListAt(value: unknown, key: string): readonly unknown[] {
  return isJsonObject(value) ? [value[key] ?? []].flat() : [];
}

/** Returns the value under a key as text, or an empty string if it is absent. */
export function getTextAt(value: unknown, key: string): string {
  const found = isJsonObject(value) ? (value[key] ?? "") : "";
  return typeof found === "string" ? found : JSON.stringify(found);
}
