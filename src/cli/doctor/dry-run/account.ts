/** Checks that a unit's user may use the member's files. Doctor often runs as root, which may use them all. */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { relative } from "node:path";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { findNearestExisting } from "../collect/disk.ts";
import type { SystemAccount } from "../files/launch.ts";
import { error, type Finding, unchecked } from "../finding.ts";
import { TLS_FILES } from "./files.ts";

/**
 * Tests the permissions by running `id` and `setpriv`. Unless doctor runs as root, the result for another user is
 * `unchecked`.
 */
export function* tryAccount(
  config: NodeConfig,
  { user, groups, managed, writable }: SystemAccount,
): Generator<Finding> {
  const isManaged = (path: string): boolean => managed.some((folder) => isInside(path, folder));
  const folders = [config.dataDir, config.walDir].filter((path) => path !== "" && !isManaged(path));
  for (const path of folders) {
    if (writable?.every((folder) => !isInside(path, folder)) === true)
      yield error(
        "data_dir_unusable",
        `the unit makes ${path} read-only (ProtectSystem=strict)`,
        `add ReadWritePaths=${path} to the unit`,
      );
  }
  if (user === "") return;
  const runId = (option: string): string =>
    spawnSync("id", [option, "--", user], { encoding: "utf8" }).stdout?.trim() ?? "";
  const uid = /^\d+$/.test(user) ? user : runId("-u");
  if (uid === "") {
    yield error(
      "user_unknown",
      `the unit's user ${user} does not exist`,
      `run \`useradd --system ${quoteForShell(user)}\``,
    );
    return;
  }
  if (Number(uid) === process.getuid?.()) return;
  const all = [...groups, ...runId("-G").split(" ")].filter(Boolean);
  const canAccess = (test: string, path: string): boolean =>
    spawnSync("setpriv", [
      `--reuid=${uid}`,
      `--regid=${all[0]}`,
      `--groups=${all.join()}`,
      "test",
      test,
      path,
    ]).status === 0;
  if (!canAccess("-e", "/")) {
    yield unchecked(
      "user_differs",
      `doctor cannot test file permissions as the user ${user}`,
      `run \`sudo -u ${quoteForShell(user)} quorate doctor …\``,
    );
    return;
  }
  const { member, wal, snapshots } = getDataPaths(config);
  for (const folder of folders) {
    const inside = [member, wal, snapshots, `${snapshots}/db`].filter(
      (path) => isInside(path, folder) && existsSync(path),
    );
    const denied = [findNearestExisting(folder), ...inside].find((path) => !canAccess("-w", path));
    if (denied !== undefined)
      yield error(
        "data_dir_unusable",
        `the unit's user ${user} cannot write to ${denied}`,
        `run \`mkdir -p ${quoteForShell(folder)} && chown -R ${quoteForShell(user)} ${quoteForShell(folder)}\``,
      );
  }
  for (const path of new Set(TLS_FILES.flatMap((key) => [config.clientTls[key], config.peerTls[key]]))) {
    if (existsSync(path) && !isManaged(path) && !canAccess("-r", path))
      yield error(
        "certificate_unusable",
        `the unit's user ${user} cannot read ${path}`,
        `run \`chown ${quoteForShell(user)} ${quoteForShell(path)}\`, and check the parent directories with \`namei -l ${quoteForShell(path)}\``,
      );
  }
}

/** Whether a path is the folder itself or lies below it. Links are not followed. */
function isInside(path: string, folder: string): boolean {
  return relative(folder, path).split("/")[0] !== "..";
}
