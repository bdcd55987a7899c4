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
  // In YAML a lone CR ends a line, but the library would let a comment run on to the end of the file.
  const lines = text.replaceAll(/\r(?!\n)/g, "\n");
  return parseAllDocuments(lines, options)[0] ?? parseDocument(lines, options);
}
