/** Recognises the files that hold only settings: a join URL, `ETCD_` variables, or etcd's own YAML. */

import { FILE_KEYS } from "#etcd-core/config/node-file.ts";
import { isJsonObject } from "#lib/json-object.ts";
import { unchecked } from "../finding.ts";
import { readEnvironmentFile } from "./environment-file.ts";
import { type InspectedLaunch, LOCAL_SITE } from "./launch.ts";
import { createPackagedFiles, PACKAGED_UNIT_NAME } from "./packaged-unit.ts";
import { readUnitLaunch } from "./unit.ts";
import { loadUnit, UNIT_FOLDERS } from "./unit-file.ts";
import { readDocuments } from "./yaml-values.ts";

/** Matches a text whose first line, after comments and headings, assigns a variable. */
const isEnvironmentFile = (text: string): boolean =>
  /^\s*(?:export\s+)?\w+\s*=/.test(text.replaceAll(/^[ \t]*[#;[].*/gm, ""));

/** Reads a file of settings, or returns undefined for any other file. @throws RefusedError for invalid YAML. */
export function readSettingsLaunch(path: string, text: string): InspectedLaunch | undefined {
  const launch: InspectedLaunch = {
    program: undefined,
    argv: [],
    environment: {},
    origin: path,
    site: LOCAL_SITE,
    findings: [],
  };
  if (isEnvironmentFile(text)) {
    if (/^\s*(?:export\s+)?QUORATE_JOIN_URL=/m.test(text)) {
      const files = createPackagedFiles(text);
      return { ...readUnitLaunch(loadUnit(PACKAGED_UNIT_NAME, UNIT_FOLDERS, files), files), origin: path };
    }
    if (!/^\s*(?:export\s+)?ETCD_/m.test(text)) return undefined;
    const { variables: environment, findings } = readEnvironmentFile(path, text, false);
    const flags = Object.keys(environment)
      .filter((name) => environment[name]?.startsWith("--"))
      .map((name) =>
        unchecked(
          "flags_in_variable",
          `${name} holds flags, which take effect only if the unit passes them on`,
          "check the unit instead: `quorate doctor etcd.service`",
        ),
      );
    return { ...launch, environment, findings: [...findings, ...flags] };
  }
  const known = new Set([...FILE_KEYS].flatMap(([flag, key]) => [flag, key.split(":")[0]]));
  const [document] = readDocuments(text);
  const written = isJsonObject(document) ? Object.keys(document) : [];
  const keys = written.map((key) => key.toLowerCase().replaceAll("_", "-"));
  // Require at least half of the keys to be etcd's, because many other files have a key such as `name`.
  const isEtcdConfig = keys.length > 0 && keys.filter((key) => known.has(key)).length * 2 >= keys.length;
  return isEtcdConfig ? { ...launch, argv: ["--config-file", path] } : undefined;
}
