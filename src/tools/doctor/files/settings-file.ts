/** Recognises the files that hold only settings: a join URL, `ETCD_` variables, or etcd's own YAML. */

import { FILE_KEYS } from "#etcd/config/node-file.ts";
import { MEMBER_ENV_FILE } from "#lib/flags/secret-flags.ts";
import { unchecked } from "../finding.ts";
import { readEnvironmentFile } from "./environment-file.ts";
import { embeddedFiles } from "./file-tree.ts";
import { HERE, type Launch } from "./launch.ts";
import { addPackagedUnit, PACKAGED_UNIT_NAME } from "./packaged-unit.ts";
import { launchOfUnit } from "./unit.ts";
import { loadUnit, UNIT_FOLDERS } from "./unit-file.ts";
import { entriesOf, readDocuments } from "./yaml-values.ts";

/** Matches a text whose first line, after comments and headings, assigns a variable. */
export const isEnvironmentFile = (text: string): boolean =>
  /^\s*(?:export\s+)?\w+\s*=/.test(text.replaceAll(/^[ \t]*[#;[].*/gm, ""));

/** Reads a file of settings, or returns undefined for any other file. @throws RefusedError for invalid YAML. */
export function launchOfSettings(path: string, text: string): Launch | undefined {
  const launch: Launch = {
    program: undefined,
    argv: [],
    environment: {},
    origin: path,
    site: HERE,
    findings: [],
  };
  if (isEnvironmentFile(text)) {
    if (/^\s*(?:export\s+)?QUORATE_JOIN_URL=/m.test(text)) {
      const files = embeddedFiles(addPackagedUnit(new Map([[MEMBER_ENV_FILE, text]])));
      return { ...launchOfUnit(loadUnit(PACKAGED_UNIT_NAME, UNIT_FOLDERS, files), files), origin: path };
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
  const keys = entriesOf(readDocuments(text)[0]).map(([key]) => key.toLowerCase().replaceAll("_", "-"));
  // Require at least half of the keys to be etcd's, because many other files have a key such as `name`.
  const isEtcds = keys.length > 0 && keys.filter((key) => known.has(key)).length * 2 >= keys.length;
  return isEtcds
    ? { ...launch, argv: ["--config-file", path], site: { ...HERE, embedded: new Map([[path, text]]) } }
    : undefined;
}
