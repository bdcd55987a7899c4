/** Recognises a file's format, and returns the members that it starts. */

import { basename, resolve } from "node:path";
import type { Environment } from "#lib/flags/parse.ts";
import { readCloudConfig } from "./cloud-config.ts";
import { readCompose } from "./compose.ts";
import { localFiles } from "./file-tree.ts";
import { type InspectedLaunch, notUnderstoodError } from "./launch.ts";
import { readManifests } from "./manifest.ts";
import { isEnvironmentFile, readSettingsLaunch } from "./settings-file.ts";
import { getDirectiveValues, readServiceUnit, readUnitLaunch, type ServiceUnit } from "./unit.ts";
import { loadUnit, loadUnitAt, MEMBER_UNIT, UNIT_FOLDERS, type Unit } from "./unit-file.ts";
import { getMappingEntries, getValueAt, readDocuments } from "./yaml-values.ts";

const UNIT_PATH = /\.service(?:\.d\/[^/]+\.conf)?$/;
const SERVICE_UNIT = /^quorate-discovery\.service$/;

/**
 * Returns the members that a file or a unit starts, of which there is at least one.
 * @param path A file, or the name of an installed unit.
 * @throws RefusedError for a file that is not understood; EnvironmentError for a file that cannot be read.
 */
export function readLaunches(
  path: string,
  shell: Environment,
  unitFolders: readonly string[] = UNIT_FOLDERS,
): readonly InspectedLaunch[] {
  const text = localFiles.read(path);
  if (text === undefined) {
    const unit = path.includes("/") ? loadUnitAt(path, "") : loadUnit(path, unitFolders, localFiles);
    if (!unit.isComplete) throw notUnderstoodError("there is no such file or installed unit");
    return [readUnitLaunch(unit, localFiles)];
  }
  if (text.includes("\0")) throw notUnderstoodError("it is a binary file");
  if (text.startsWith("#!")) throw notUnderstoodError("it is a script, and doctor does not run scripts");
  if (/^(?:#cloud-config|coreos:|write_files:|runcmd:)/m.test(text))
    return requireLaunches(readCloudConfig(path, text), "cloud-config");
  if (/^(?:\[Service\]|\[Unit\]|ExecStart=|Environment=)/m.test(text) || UNIT_PATH.test(path))
    return [readUnitLaunch(loadUnitAt(path, text), localFiles)];
  const reader = findUnitByEnvironmentFile(resolve(path), unitFolders, MEMBER_UNIT);
  if (reader !== undefined) return [readUnitLaunch(reader, localFiles)];
  const documents = isEnvironmentFile(text) ? [] : readDocuments(text);
  const [first] = documents;
  if (getValueAt(first, "kind") === "Kustomization")
    throw notUnderstoodError(
      "it is a kustomization; save the output of `kubectl kustomize`, and check that file",
    );
  if (getValueAt(first, "kind") !== undefined)
    return requireLaunches(readManifests(path, documents), "Kubernetes manifest");
  if (getMappingEntries(getValueAt(first, "services")).length > 0)
    return requireLaunches(readCompose(path, first, shell), "compose file");
  const launch = readSettingsLaunch(path, text);
  if (launch === undefined) throw notUnderstoodError("it contains no member settings in a supported format");
  return [launch];
}

/**
 * Returns the discovery service that a unit, a drop-in or an environment file belongs to, if any.
 * @throws The same errors as `readLaunches`.
 */
export function findServiceUnit(
  path: string,
  unitFolders: readonly string[] = UNIT_FOLDERS,
): ServiceUnit | undefined {
  const text = localFiles.read(path);
  if (text === undefined && !path.includes("/"))
    return readServiceUnit(loadUnit(path, unitFolders, localFiles));
  if (UNIT_PATH.test(path)) return readServiceUnit(loadUnitAt(path, text ?? ""));
  const reader = findUnitByEnvironmentFile(resolve(path), unitFolders, SERVICE_UNIT);
  return reader && readServiceUnit(reader);
}

function requireLaunches(launches: readonly InspectedLaunch[], format: string): readonly InspectedLaunch[] {
  if (launches.length === 0)
    throw notUnderstoodError(`this ${format} does not appear to start etcd or \`quorate node\``);
  return launches;
}

/**
 * Finds the installed unit that reads an environment file. A packaged unit sets the name and the data directory, so the
 * file alone would describe a different member.
 */
function findUnitByEnvironmentFile(
  path: string,
  folders: readonly string[],
  names: RegExp,
): Unit | undefined {
  return folders
    .flatMap((folder) => localFiles.glob(`${folder}/{etcd,quorate}*.service`).map((file) => basename(file)))
    .filter((name) => names.test(name))
    .map((name) => loadUnit(name, folders, localFiles))
    .find((unit) =>
      getDirectiveValues(unit, "EnvironmentFile").some((file) => file.replace(/^-/, "") === path),
    );
}
