/** Loads the YAML library on demand, because it is large, and only a configuration file needs it. */
import { createRequire } from "node:module";

let yaml: typeof import("yaml") | undefined;

/** A server reads its configuration file at its start, so the first call comes before any upgrade. */
export function loadYaml(): typeof import("yaml") {
  yaml ??= createRequire(import.meta.url)("yaml") as typeof import("yaml");
  return yaml;
}
