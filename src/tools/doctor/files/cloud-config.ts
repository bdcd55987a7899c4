/** Finds members in a cloud-config: CoreOS's `etcd2` section and units, `write_files`, and `runcmd`. */

import { gunzipSync } from "node:zlib";
import { ETCD_PREFIX } from "#etcd/config/etcd-dialect.ts";
import { messageOf } from "#lib/errors.ts";
import { variableName } from "#lib/flags/flags.ts";
import { error } from "../finding.ts";
import { embeddedFiles, FILE_BYTES_MAX } from "./file-tree.ts";
import { HERE, invocationOf, type Launch, notUnderstood, SAMPLE_ADDRESS } from "./launch.ts";
import { addPackagedUnit } from "./packaged-unit.ts";
import { launchOfSettings } from "./settings-file.ts";
import { launchOfUnit } from "./unit.ts";
import { loadUnit, MEMBER_UNIT, UNIT_FOLDERS } from "./unit-file.ts";
import { unknownValue } from "./unknown-value.ts";
import { entriesOf, listAt, readDocuments, textAt, textsAt, valueAt } from "./yaml-values.ts";

/** CoreOS's address variables, and cloud-init's Jinja expressions. */
const PLACEHOLDER = /\$(?:private|public)_ipv4|\{\{[^{}]*\}\}/g;
/**
 * Matches the placeholders for the machine's own name or address. Only these can be replaced with a sample, because
 * other expressions may be whole URLs or lists.
 */
const OWN_NAME = /ipv[46]|_ip\b|address\b|hostname|instance.id/;

/** Returns the members that a cloud-config starts. @throws RefusedError if a member's settings cannot be worked out. */
export function readCloudConfig(path: string, text: string): readonly Launch[] {
  const [document] = readDocuments(
    text.replaceAll(PLACEHOLDER, (all) =>
      OWN_NAME.test(all) ? SAMPLE_ADDRESS : unknownValue(`cloud-init fills in ${all}`),
    ),
  );
  const embedded = addPackagedUnit(filesOf(document));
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
  return launchesOf(document, embedded).map((launch) => ({
    ...launch,
    origin: path,
    site: { network: "remote", localPath: () => undefined, embedded, isTemplate },
    findings: [...header, ...launch.findings],
  }));
}

function launchesOf(document: unknown, embedded: ReadonlyMap<string, string>): readonly Launch[] {
  const files = embeddedFiles(embedded);
  const names = new Set([...embedded.keys()].flatMap((path) => /[^/]+\.service\b/.exec(path) ?? []));
  const units = [...names]
    .filter((name) => MEMBER_UNIT.test(name))
    .map((name) => loadUnit(name, UNIT_FOLDERS, files))
    .filter(({ directives }) =>
      ["ExecStart", "Environment", "EnvironmentFile"].some((key) => directives.has(key)),
    );
  if (units.length > 0) return units.map((unit) => launchOfUnit(unit, files));
  const commands = listAt(document, "runcmd").flatMap((command) => {
    if (typeof command !== "string") return invocationOf(textsAt(command), {}) ?? [];
    return /^(?:\w+=\S* +)*\S*(?:etcd|quorate (?:node|join))(?: |$)/.test(command)
      ? (invocationOf(["sh", "-c", command.replace(/\s*&\s*$/, "")], {}) ?? [])
      : [];
  });
  if (commands.length > 0)
    return commands.map((invocation) => ({ ...invocation, origin: "", site: HERE, findings: [] }));
  return [...embedded]
    .filter(
      ([path, text]) => /etcd|quorate/.test(path) && !path.includes(".service") && !text.startsWith("#!"),
    )
    .flatMap(([path, text]) => launchOfSettings(path, text) ?? []);
}

function filesOf(document: unknown): ReadonlyMap<string, string> {
  const files = new Map(
    listAt(document, "write_files").map((file) => [textAt(file, "path"), contentOf(file)]),
  );
  for (const unit of listAt(document, "coreos", "units")) {
    const path = `/etc/systemd/system/${textAt(unit, "name")}`;
    if (valueAt(unit, "content") !== undefined) files.set(path, textAt(unit, "content"));
    for (const dropIn of [...listAt(unit, "drop-ins"), ...listAt(unit, "drop_ins")])
      files.set(`${path}.d/${textAt(dropIn, "name")}`, textAt(dropIn, "content"));
  }
  // coreos-cloudinit turns these sections into a drop-in.
  for (const name of ["etcd", "etcd2"]) {
    const lines = entriesOf(valueAt(document, "coreos", name)).map(
      ([key, value]) => `Environment=${JSON.stringify(`${variableName(key, ETCD_PREFIX)}=${textAt(value)}`)}`,
    );
    if (lines.length > 0)
      files.set(
        `/run/systemd/system/${name}.service.d/20-cloudinit.conf`,
        ["[Service]", ...lines].join("\n"),
      );
  }
  return files;
}

function contentOf(file: unknown): string {
  const encoding = textAt(file, "encoding");
  const content = valueAt(file, "content");
  const bytes =
    content instanceof Uint8Array
      ? Buffer.from(content)
      : Buffer.from(textAt(content), /b(?:ase)?64/.test(encoding) ? "base64" : "utf8");
  try {
    return (
      encoding.startsWith("gz") ? gunzipSync(bytes, { maxOutputLength: FILE_BYTES_MAX }) : bytes
    ).toString();
  } catch (failure) {
    throw notUnderstood(`the content of ${textAt(file, "path")} cannot be unpacked: ${messageOf(failure)}`);
  }
}
