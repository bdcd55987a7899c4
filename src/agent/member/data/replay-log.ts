/**
 * Applies the rest of a stopped member's log to a copy of its database. A member acknowledges a write before its database
 * has stored it, and a follower may not even know that the write was committed. So every entry counts.
 *
 * The member's own program cannot do this job. An entry that crashes etcd at every start is one reason for a recovery, and
 * after a rollback the program is an older release, which applies transactions that the cluster had denied.
 */
import { constants, copyFileSync, existsSync, mkdtempDisposableSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { LogPosition } from "#etcd-api/peers/log-position.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { decodePayload, type EntryPayload } from "#etcd-api/proto/payload.ts";
import { catchRpcError } from "#etcd-api/proto/rpc-error.ts";
import { readVersion } from "#etcd-core/cluster/member-buckets.ts";
import { VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { type DataLocation, getDataPaths, makeDataFolder } from "#etcd-core/data-dir/data-paths.ts";
import { type MemberFiles, openMemberFiles } from "#etcd-core/data-dir/member-files.ts";
import { DEFAULT_COST, hashPassword } from "#etcd-core/state/auth/bcrypt.ts";
import { NOBODY } from "#etcd-core/state/auth/caller.ts";
import { toV3Command } from "#etcd-core/state/command.ts";
import { mayHaveOldMembers } from "#etcd-core/state/old-members.ts";
import { checkWholeTxn } from "#etcd-core/state/permissions.ts";
import { V3Machine, type V3Options } from "#etcd-core/state/v3-machine.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { isSqlite } from "#etcd-core/storage/database-file.ts";
import { exportDatabase } from "#etcd-core/storage/export-backend.ts";
import { getGenerationPath } from "#etcd-core/storage/generations.ts";
import { importBbolt } from "#etcd-core/storage/import-bbolt.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { createFile } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { catchRejection, EnvironmentError, RefusedError } from "#lib/errors.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { type Entry, EntryType } from "#raft/message.ts";

const OPTIONS: V3Options = {
  // No time passes here, and a member raises a short TTL to its own minimum when it loads the lease.
  leases: { minTtl: 1, retryMs: 0, checkpointMs: undefined, isCheckpointKept: false },
  auth: { tokens: undefined, hashPassword: (password) => hashPassword(password, DEFAULT_COST) },
  // A quota only rejects entries through an alarm, and that alarm is itself in the log.
  quotaBytes: Number.POSITIVE_INFINITY,
};

/**
 * Locks the data, and passes `use` a bbolt file in which every entry is applied. That file may be the member's own, so
 * `use` must only read it.
 * @param workFolder Must exist, and have room for two copies of the database.
 * @throws EnvironmentError, RefusedError, or a system error; SuppressedError if the copies cannot be removed either.
 */
export async function replayLog<T>(
  location: DataLocation,
  workFolder: string,
  use: (path: string, lastEntry: LogPosition) => Promise<T>,
): Promise<T> {
  const paths = getDataPaths(location);
  makeDataFolder(paths.member);
  using folder = mkdtempDisposableSync(join(workFolder, "replay-"));
  using _lock = lockDataDir(location.dataDir, paths.wal);
  const files = openMemberFiles(paths);
  return await use(await completeDatabase(files, folder.path), files.lastEntry);
}

async function completeDatabase(files: MemberFiles, workFolder: string): Promise<string> {
  const source = files.database?.path;
  const isBehind = hasPendingRequest(files);
  if (source !== undefined && !isSqlite(source) && !isBehind) return source;

  const folder = join(workFolder, "copy");
  makeDataFolder(folder);
  await copyToSqlite(source, getGenerationPath(folder, 1));
  if (isBehind) {
    const backend = new SqliteBackend({ folder, generation: 1, unsafeNoFsync: true });
    try {
      applyEntries(backend, files.readEntries(files.appliedIndex));
      // Unlike `close`, this throws if a write has failed.
      await backend.makeDurable();
    } finally {
      await backend.close();
    }
  }
  const { path } = await exportDatabase(folder, join(workFolder, "db"));
  rmSync(folder, { recursive: true });
  return path;
}

function hasPendingRequest(files: MemberFiles): boolean {
  for (const entry of files.readEntries(files.appliedIndex))
    if (readPayload(entry).type === "v3") return true;
  return false;
}

async function copyToSqlite(source: string | undefined, target: string): Promise<void> {
  if (source === undefined) createFile(target);
  else if (!isSqlite(source)) await importBbolt(source, target);
  else
    for (const suffix of ["", "-wal"].filter((each) => existsSync(source + each)))
      copyFileSync(source + suffix, target + suffix, constants.COPYFILE_FICLONE);
}

/**
 * Applies the entries and ignores their results: a request that fails here, for example for lack of a permission, has
 * failed on the members too. etcd 3.4 does not store its index after every kind of request, so a few requests are
 * applied twice, exactly as they would be when it restarts.
 */
function applyEntries(backend: Backend, entries: Iterable<Entry>): void {
  const machine = runToEnd(V3Machine.openInSteps(backend, OPTIONS));
  // The cluster version selects which checks apply. We do not store it, because the new cluster's member decides on its
  // own version.
  let clusterVersion = readVersion(backend) || undefined;
  for (const entry of entries) {
    const { index, term } = entry;
    const payload = readPayload(entry);
    if (payload.type === "v2" && payload.request.path === VERSION_KEY) clusterVersion = payload.request.val;
    if (payload.type === "v3" && !isForbidden(machine, payload.request)) {
      clusterVersion = payload.request.clusterVersionSet?.ver ?? clusterVersion;
      const hasOldMembers = mayHaveOldMembers(clusterVersion);
      machine.apply(payload.request, { index, now: 0, isServing: false, hasOldMembers, clusterVersion });
    }
    backend.setConsistentIndex(index, term);
  }
}

/**
 * Whether the request is a transaction with any part that its user may not perform. Each release of etcd checks more
 * parts than the one before, and the log does not say which release has answered the client, so we check them all.
 */
function isForbidden(machine: V3Machine, { txn, header }: InternalRaftRequest): boolean {
  if (txn === undefined || !machine.auth.isEnabled) return false;
  const caller = header && { username: header.username, authRevision: toNumber(header.authRevision) };
  return catchRpcError(() => checkWholeTxn(machine, caller ?? NOBODY, txn)) !== undefined;
}

/** Decodes an entry's request. A membership change counts as empty. @throws EnvironmentError unknown_entry */
function readPayload({ type, index, data }: Entry): EntryPayload {
  if (type !== EntryType.normal) return { type: "empty" };
  // Copy the data, because the state machines keep views into a request, and the log's reader reuses its buffer.
  const payload = catchRejection(() => decodePayload(new Uint8Array(data)));
  if (payload instanceof RefusedError) throw createUnknownEntryError(index, payload.problem);
  if (payload.type === "v3" && toV3Command(payload.request) === undefined)
    throw createUnknownEntryError(index, `it holds the unknown request ${JSON.stringify(payload.name)}`);
  return payload;
}

function createUnknownEntryError(index: number, reason: string): EnvironmentError {
  return new EnvironmentError("unknown_entry", `cannot apply entry ${index} of the member's log: ${reason}`, {
    advice:
      "upgrade quorate if etcd is newer than it; otherwise choose another machine's data with " +
      "`quorate recover --from NAME`, or a backup with `quorate restore --time latest`",
  });
}
