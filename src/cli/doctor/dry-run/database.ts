/** Checks that a stopped member's database can be opened and belongs with its log. It only reads. */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { findNewestSnapshot } from "#cli/support/newest-snapshot.ts";
import { getNewestSupportedVersion } from "#etcd-core/cluster/presented-version.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { type DataPaths, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { findNewestGeneration, getGenerationPath } from "#etcd-core/storage/generations.ts";
import { inspectBbolt } from "#etcd-core/storage/open-backend.ts";
import { checkHeader } from "#etcd-core/storage/sqlite/check-header.ts";
import { readContents } from "#etcd-core/wal/contents.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { checkEtcdData, checkSingleLog } from "#node/member/data/data-checks.ts";
import type { DiskFacts } from "../collect/disk.ts";
import type { InspectedLaunch } from "../files/launch.ts";
import { error, type Finding, requireExpectedError } from "../finding.ts";

const REPLACE =
  "replace the member (see `quorate docs bootstrap/members replace-a-failed-member`); only if the cluster has lost its quorum, restore a backup (see `quorate docs bootstrap/snapshots`)";

export function* tryDatabase(
  directories: Pick<NodeConfig, "dataDir" | "walDir"> & Partial<Pick<NodeConfig, "pinnedVersion">>,
  { identity, damage }: DiskFacts,
  program: InspectedLaunch["program"],
): Generator<Finding> {
  const { snapshots, wal } = getDataPaths(directories);
  if (identity !== undefined && damage === undefined)
    yield* tryLog(getDataPaths(directories), program, getNewestSupportedVersion(directories.pinnedVersion));
  const path = join(snapshots, "db");
  const has = (ending: string): boolean => listFilesWithSuffix(ending, snapshots).length > 0;
  try {
    const hasEtcdDatabase = existsSync(path) && statSync(path).size > 0;
    const index = hasEtcdDatabase ? inspectBbolt(path).consistentIndex : 0;
    if (identity === undefined && damage === undefined && (index > 0 || has(".snap") || has(".sqlite")))
      yield error(
        "log_gone",
        `${snapshots} contains a database, but there is no write-ahead log in ${wal}`,
        `if the log is elsewhere, set --wal-dir; otherwise ${REPLACE}`,
      );
    const generation = program !== "etcd" && has(".sqlite") ? findNewestGeneration(snapshots) : 0;
    if (generation > 0) yield* tryOwnDatabase(getGenerationPath(snapshots, generation));
    if (hasEtcdDatabase || !has(".snap") || has(".snap.db")) return;
    if (!has(".sqlite")) yield error("database_unusable", `the database in ${snapshots} is missing`, REPLACE);
    else if (program === "etcd")
      yield error(
        "database_unusable",
        `etcd cannot read the database that quorate keeps in ${snapshots}`,
        "start `quorate node`, or migrate back to etcd (see `quorate docs cluster/migrate back-to-etcd`)",
      );
  } catch (failure) {
    yield describeUnusable(path, failure);
  }
}

function* tryOwnDatabase(path: string): Generator<Finding> {
  try {
    checkHeader(path);
  } catch (failure) {
    yield describeUnusable(path, failure);
  }
}

function describeUnusable(path: string, failure: unknown): Finding {
  // A system error, such as a missing permission, does not mean that the database is damaged.
  const isUnread = failure instanceof Error && "syscall" in failure;
  const fix = isUnread ? "check the file's owner and mode, and run doctor as the member's user" : REPLACE;
  return error("database_unusable", `cannot use ${path}: ${getErrorMessage(failure)}`, fix);
}

function* tryLog(
  paths: DataPaths,
  program: InspectedLaunch["program"],
  newestVersion: string,
): Generator<Finding> {
  try {
    checkSingleLog(paths);
    const snapshot = findNewestSnapshot(paths);
    const { contents } = readContents(paths.wal, snapshot ?? { index: 0, term: 0 });
    checkEtcdData(paths, snapshot, contents.entries, newestVersion);
  } catch (failure) {
    const { code, message } = requireExpectedError(failure);
    // Data that is too new for quorate is no problem for etcd, which can read its own data.
    if (code !== "version_too_low" || program === "quorate")
      yield error(code, message, "back up the data directory, then follow the advice in the message");
  }
}
