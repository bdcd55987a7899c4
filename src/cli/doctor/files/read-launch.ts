/** Recognises a file's format, and returns the member that it starts. */

import { basename, resolve } from "node:path";
import { RefusedError } from "#lib/errors.ts";
import { localFiles } from "./file-tree.ts";
import { type InspectedLaunch, notUnderstoodError } from "./launch.ts";
import { readSettingsLaunch } from "./settings-file.ts";
import { getDirectiveValues, readServiceUnit, readUnitLaunch, type ServiceUnit } from "./unit.ts";
import { loadUnit, loadUnitAt, MEMBER_UNIT, UNIT_FOLDERS, type Unit } from "./unit-file.ts";

const UNIT_PATH = /\.service(?:\.d\/[^/]+\.conf)?$/;
const SERVICE_UNIT = /^quorate-discovery\.service$/;

const CHECK_CONTAINER =
  "check the running members with `quorate doctor CLIENT_URL`, or their token with `quorate doctor DISCOVERY_URL`; if a member exits, its container's log says why";

/** These files start a member somewhere else, where doctor can see neither its data nor its network. */
const UNSUPPORTED_FORMATS = [
  {
    name: "a cloud-init file",
    pattern: /^(?:#cloud-config|coreos:|write_files:|runcmd:)/m,
    advice:
      "on a machine that has booted from it, check the member's unit, as in `sudo quorate doctor quorate-member.service`",
  },
  { name: "a Kubernetes manifest", pattern: /^kind:|"apiVersion":/m, advice: CHECK_CONTAINER },
  { name: "a Compose file", pattern: /^services:/m, advice: CHECK_CONTAINER },
];

/**
 * Returns the member that a file or a unit starts.
 * @param path A file, or the name of an installed unit.
 * @throws RefusedError for a file that is not understood; EnvironmentError for a file that cannot be read.
 */
export function readLaunch(path: string, unitFolders: readonly string[] = UNIT_FOLDERS): InspectedLaunch {
  const text = localFiles.read(path);
  if (text === undefined) {
    const unit = path.includes("/") ? loadUnitAt(path, "") : loadUnit(path, unitFolders, localFiles);
    if (!unit.isComplete) throw notUnderstoodError("there is no such file or installed unit");
    return readUnitLaunch(unit, localFiles);
  }
  if (text.includes("\0"))
    throw notUnderstoodError("it is a binary file, or text in UTF-16 instead of UTF-8");
  if (text.startsWith("#!")) throw notUnderstoodError("it is a script, and doctor does not run scripts");
  checkFormatIsSupported(text);
  if (/^(?:\[Service\]|\[Unit\]|ExecStart=|Environment=)/m.test(text) || UNIT_PATH.test(path))
    return readUnitLaunch(loadUnitAt(path, text), localFiles);
  const reader = findUnitByEnvironmentFile(resolve(path), unitFolders, MEMBER_UNIT);
  if (reader !== undefined) return readUnitLaunch(reader, localFiles);
  const launch = readSettingsLaunch(path, text);
  if (launch === undefined) throw notUnderstoodError("it contains no member settings in a supported format");
  return launch;
}

/**
 * Returns the discovery service that a unit, a drop-in or an environment file belongs to, if any.
 * @throws The same errors as `readLaunch`.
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

function checkFormatIsSupported(text: string): void {
  const format = UNSUPPORTED_FORMATS.find(({ pattern }) => pattern.test(text));
  if (format === undefined) return;
  throw new RefusedError("file_not_understood", `it is ${format.name}, which doctor does not read`, {
    advice: format.advice,
  });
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
