/** Loads the YAML library on demand, because it is large, and only a configuration file needs it. */

import { createRequire } from "node:module";
import type { Document, DocumentOptions, ParseOptions, SchemaOptions } from "yaml";

let yaml: typeof import("yaml") | undefined;

/** A server reads its configuration file at its start, so the first call comes before any upgrade. */
export function loadYaml(): typeof import("yaml") {
  yaml ??= createRequire(import.meta.url)("yaml") as typeof import("yaml");
  return yaml;
}

/** Parses the first document, because etcd ignores all that follows a second `---`. */
export function parseFirstDocument(
  text: string,
  options: ParseOptions & DocumentOptions & SchemaOptions,
): Document {
  const { parseAllDocuments, parseDocument } = loadYaml();
  return parseAllDocuments(text, options)[0] ?? parseDocument(text, options);
}
