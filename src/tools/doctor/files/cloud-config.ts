/** Finds members in a cloud-config: CoreOS's `etcd2` section and units, `write_files`, and `runcmd`. */

import { gunzipSync } from "node:zlib";
import { ETCD_PREFIX } from "#etcd/config/etcd-dialect.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import { error } from "../finding.ts";
import { createFileTree, FILE_BYTES_MAX } from "./file-tree.ts";
import {
  type InspectedLaunch,
  LOCAL_SITE,
  notUnderstoodError,
  parseInvocation,
  SAMPLE_ADDRESS,
} from "./launch.ts";
import { addPackagedUnit } from "./packaged-unit.ts";
import { readSettingsLaunch } from "./settings-file.ts";
import { readUnitLaunch } from "./unit.ts";
import { loadUnit, MEMBER_UNIT, UNIT_FOLDERS } from "./unit-file.ts";
import { unknownValue } from "./unknown-value.ts";
import {
  getListAt,
  getMappingEntries,
  getTextAt,
  getTextsAt,
  getValueAt,
  readDocuments,
} from "./yaml-values.ts";

/** CoreOS's address variables, and cloud-init's Jinja expressions. */
const PLACEHOLDER = /\$(?:private|public)_ipv4|\{\{[^{}]*\}\}/g;
/**
 * Matches the placeholders for the machine's own name or address. Only these can be replaced with a sample, because
 * other expressions may be whole URLs or lists.
 */
const OWN_NAME = /ipv[46]|_ip\b|address\b|hostname|instance.id/;

/** Returns the members that a cloud-config starts. @throws RefusedError if a member's settings cannot be worked out. */
export function readCloudConfig(path: string, text: string): readonly InspectedLaunch[] {
  const [document] = readDocuments(
    text.replaceAll(PLACEHOLDER, (all) =>
      OWN_NAME.test(all) ? SAMPLE_ADDRESS : unknownValue(`cloud-init fills in ${all}`),
    ),
  );
  const embedded = addPackagedUnit(collectFiles(document));
  const isTemplate = text.search(PLACEHOLDER) !== -1 || /%[Hlm]/.test(text);
  const header = /^(?:## *template: *jinja\s+)?#cloud-config\s/.test(text)
    ? []
    : [
        error(
          "header_missing",
          `the machine ignores ${path}, because its first line is not #cloud-config`,
          "add that line",
        ),
      ];
  return findLaunches(document, embedded).map((launch) => ({
    ...launch,
    origin: path,
    site: { network: "remote", localPath: () => undefined, embedded, isTemplate },
    findings: [...header, ...launch.findings],
  }));
}

function findLaunches(document: unknown, embedded: ReadonlyMap<string, string>): readonly InspectedLaunch[] {
  const files = createFileTree(embedded);
  const names = new Set([...embedded.keys()].flatMap((path) => /[^/]+\.service\b/.exec(path) ?? []));
  const units = [...names]
    .filter((name) => MEMBER_UNIT.test(name))
    .map((name) => loadUnit(name, UNIT_FOLDERS, files))
    .filter(({ directives }) =>
      ["ExecStart", "Environment", "EnvironmentFile"].some((key) => directives.has(key)),
    );
  if (units.length > 0) return units.map((unit) => readUnitLaunch(unit, files));
  const commands = getListAt(document, "runcmd").flatMap((command) => {
    if (typeof command !== "string") return parseInvocation(getTextsAt(command), {}) ?? [];
    return /^(?:\w+=\S* +)*\S*(?:etcd|quorate (?:node|join))(?: |$)/.test(command)
      ? (parseInvocation(["sh", "-c", command.replace(/\s*&\s*$/, "")], {}) ?? [])
      : [];
  });
  if (commands.length > 0)
    return commands.map((invocation) => ({ ...invocation, origin: "", site: LOCAL_SITE, findings: [] }));
  return [...embedded]
    .filter(
      ([path, text]) => /etcd|quorate/.test(path) && !path.includes(".service") && !text.startsWith("#!"),
    )
    .flatMap(([path, text]) => readSettingsLaunch(path, text) ?? []);
}

function collectFiles(document: unknown): ReadonlyMap<string, string> {
  const files = new Map(
    getListAt(document, "write_files").map((file) => [getTextAt(file, "path"), decodeContent(file)]),
  );
  for (const unit of getListAt(document, "coreos", "units")) {
    const path = `/etc/systemd/system/${getTextAt(unit, "name")}`;
    if (getValueAt(unit, "content") !== undefined) files.set(path, getTextAt(unit, "content"));
    for (const dropIn of [...getListAt(unit, "drop-ins"), ...getListAt(unit, "drop_ins")])
      files.set(`${path}.d/${getTextAt(dropIn, "name")}`, getTextAt(dropIn, "content"));
  }
  // coreos-cloudinit turns these sections into a drop-in.
  for (const name of ["etcd", "etcd2"]) {
    const lines = getMappingEntries(getValueAt(document, "coreos", name)).map(
      ([key, value]) =>
        `Environment=${JSON.stringify(`${toVariableName(key, ETCD_PREFIX)}=${getTextAt(value)}`)}`,
    );
    if (lines.length > 0)
      files.set(
        `/run/systemd/system/${name}.service.d/20-cloudinit.conf`,
        ["[Service]", ...lines].join("\n"),
      );
  }
  return files;
}

function decodeContent(file: unknown): string {
  const encoding = getTextAt(file, "encoding");
  const content = getValueAt(file, "content");
  const bytes =
    content instanceof Uint8Array
      ? Buffer.from(content)
      : Buffer.from(getTextAt(content), /b(?:ase)?64/.test(encoding) ? "base64" : "utf8");
  try {
    return (
      encoding.startsWith("gz") ? gunzipSync(bytes, { maxOutputLength: FILE_BYTES_MAX }) : bytes
    ).toString();
  } catch (failure) {
    throw notUnderstoodError(
      `the content of ${getTextAt(file, "path")} cannot be unpacked: ${getErrorMessage(failure)}`,
    );
  }
}
