/** Recognises a file's format, and returns the members that it starts. */

import { basename, resolve } from "node:path";
import type { Environment } from "#lib/flags/parse.ts";
import { readCloudConfig } from "./cloud-config.ts";
import { readCompose } from "./compose.ts";
import { localFiles } from "./file-tree.ts";
import { type Launch, notUnderstood } from "./launch.ts";
import { readManifests } from "./manifest.ts";
import { isEnvironmentFile, launchOfSettings } from "./settings-file.ts";
import { launchOfUnit, valuesOf } from "./unit.ts";
import { loadUnit, loadUnitAt, MEMBER_UNIT, UNIT_FOLDERS, type Unit } from "./unit-file.ts";
import { entriesOf, readDocuments, valueAt } from "./yaml-values.ts";

/**
 * Returns the members that a file or a unit starts, of which there is at least one.
 * @param path A file, or the name of an installed unit.
 * @throws RefusedError for a file that is not understood; EnvironmentError for a file that cannot be read.
 */
export function readLaunches(
  path: string,
  shell: Environment,
  unitFolders: readonly string[] = UNIT_FOLDERS,
): readonly Launch[] {
  const text = localFiles.read(path);
  if (text === undefined) {
    const unit = path.includes("/") ? loadUnitAt(path, "") : loadUnit(path, unitFolders, localFiles);
    if (!unit.isComplete) throw notUnderstood("there is no such file or installed unit");
    return [launchOfUnit(unit, localFiles)];
  }
  if (text.includes("\0")) throw notUnderstood("it is a binary file");
  if (text.startsWith("#!")) throw notUnderstood("it is a script, and doctor does not run scripts");
  if (/^(?:#cloud-config|coreos:|write_files:|runcmd:)/m.test(text))
    return some(readCloudConfig(path, text), "cloud-config");
  if (
    /^(?:\[Service\]|\[Unit\]|ExecStart=|Environment=)/m.test(text) ||
    /\.service(?:\.d\/[^/]+\.conf)?$/.test(path)
  )
    return [launchOfUnit(loadUnitAt(path, text), localFiles)];
  const reader = unitThatReads(resolve(path), unitFolders);
  if (reader !== undefined) return [launchOfUnit(reader, localFiles)];
  const documents = isEnvironmentFile(text) ? [] : readDocuments(text);
  const [first] = documents;
  if (valueAt(first, "kind") === "Kustomization")
    throw notUnderstood("it is a kustomization; save the output of `kubectl kustomize`, and check that file");
  if (valueAt(first, "kind") !== undefined)
    return some(readManifests(path, documents), "Kubernetes manifest");
  if (entriesOf(valueAt(first, "services")).length > 0)
    return some(readCompose(path, first, shell), "compose file");
  const launch = launchOfSettings(path, text);
  if (launch === undefined) throw notUnderstood("it contains no member settings in a supported format");
  return [launch];
}

function some(launches: readonly Launch[], format: string): readonly Launch[] {
  if (launches.length === 0)
    throw notUnderstood(`this ${format} does not appear to start etcd or \`quorate node\``);
  return launches;
}

/**
 * Finds the installed unit that reads an environment file. A packaged unit sets the name and the data directory, so the
 * file alone would describe a different member.
 */
function unitThatReads(path: string, folders: readonly string[]): Unit | undefined {
  return folders
    .flatMap((folder) => localFiles.glob(`${folder}/{etcd,quorate}*.service`).map((file) => basename(file)))
    .filter((name) => MEMBER_UNIT.test(name))
    .map((name) => loadUnit(name, folders, localFiles))
    .find((unit) => valuesOf(unit, "EnvironmentFile").some((file) => file.replace(/^-/, "") === path));
}
