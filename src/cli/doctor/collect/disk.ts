/** Examines a data directory: its member, its permissions and its disk's fsync latency. */

import {
  closeSync,
  existsSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { decodeContext } from "#etcd-api/peers/member-json.ts";
import { decodeMetadata, type Metadata } from "#etcd-api/proto/metadata.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getAgentLockPath, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { listSegments, readRecords, selectSegments } from "#etcd-core/wal/log-reader.ts";
import { RecordType } from "#etcd-core/wal/record.ts";
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import type { ConfChange } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { requireExpectedError } from "../finding.ts";
import type { AdvertisedMember } from "../hosts.ts";

export interface DiskFacts {
  readonly dataDir: string;
  /** `waiting`: a start has left files here, but the member has not run yet. */
  readonly kind: "absent" | "empty" | "waiting" | "other" | "member" | "proxy" | "both";
  /** The error that keeps the current user from using the directory, with a system code such as `EACCES`. */
  readonly problem?: { readonly code: string; readonly message: string };
  /** The permission bits, such as `0o700`. Undefined if the directory does not exist. */
  readonly mode?: number;
  /** The measured fsync times in ascending order. Empty if nothing could be written. */
  readonly syncMs: readonly number[];
  /** The member and cluster IDs in the log. Undefined without a log. */
  readonly identity?: Metadata | undefined;
  /** The reason why the log is unreadable, if it is. */
  readonly damage?: string;
  /** Undefined unless the log goes back to the cluster's creation. `added` includes members that were removed since. */
  readonly members?: { readonly current: readonly AdvertisedMember[]; readonly added: number };
}

type LogFacts = Pick<DiskFacts, "identity" | "damage" | "members">;

/** A data directory without a member may already contain these. */
const BEFORE_FIRST_START = /^(?:fixtures|discovery-registration|lost\+found|aside-.*)$/;
/** The approximate size of one log entry. */
const WRITE_BYTES = 4096;
const WRITES = 60;
/** On a slow disk the measurement stops after this time. */
const MEASURE_MS = 3000;

/**
 * Inspects a data directory. This writes and removes a test file, and blocks for up to 3 s. A file system error is
 * returned as `problem`.
 */
export function inspectDisk(directories: Pick<NodeConfig, "dataDir" | "walDir">): DiskFacts {
  const { dataDir, walDir } = directories;
  const facts: DiskFacts = { dataDir, kind: "absent", syncMs: [] };
  try {
    const syncMs = measureFsync(walDir === "" ? dataDir : walDir);
    if (!existsSync(dataDir)) return { ...facts, syncMs, ...inspectLog(getDataPaths(directories).wal) };
    const kind = detectKind(dataDir);
    const mode = statSync(dataDir).mode & 0o777;
    return { ...facts, syncMs, kind, mode, ...inspectLog(getDataPaths(directories).wal) };
  } catch (failure) {
    const code = getErrorCode(failure);
    return { ...facts, problem: { code, message: getErrorMessage(failure) } };
  }
}

function detectKind(dataDir: string): DiskFacts["kind"] {
  const names = readdirSync(dataDir);
  if (names.includes("proxy")) return names.includes("member") ? "both" : "proxy";
  if (names.includes("member")) return holdsData(join(dataDir, "member")) ? "member" : "waiting";
  if (existsSync(getAgentLockPath(dataDir))) return "waiting";
  return names.every((name) => BEFORE_FIRST_START.test(name)) ? "empty" : "other";
}

/** A machine that waits for the others already has a member folder, with its registration, its lock or empty folders. */
function holdsData(member: string): boolean {
  return readdirSync(member, { recursive: true, encoding: "utf8" }).some(
    (name) => !/^(?:discovery-registration|lock|snap|wal)$/.test(name),
  );
}

/** Reads the whole log, as a starting member does. */
function inspectLog(directory: string): LogFacts {
  const first = readLog(directory);
  // A running member may have been in the middle of writing a record, so read again.
  return first.damage === undefined ? first : readLog(directory);
}

function readLog(directory: string): LogFacts {
  let identity: Metadata | undefined;
  try {
    const [oldest] = listSegments(directory);
    if (oldest === undefined) return {};
    const changes = new Map<number, ConfChange>();
    let last = 0;
    let isWhole = true;
    for (const { type, data } of readRecords(directory, selectSegments(directory, oldest.index))) {
      if (type === RecordType.metadata) identity = decodeMetadata(data);
      if (type !== RecordType.entry) continue;
      const entry = decodeEntry(data);
      isWhole &&= entry.index <= last + 1;
      last = entry.index;
      // An entry replaces an earlier one with the same index.
      changes.delete(last);
      const change = decodeConfChangeEntry(entry);
      if (change !== undefined) changes.set(last, change);
    }
    return { identity, ...(isWhole && last > 0 && { members: replayConfChanges(changes.values()) }) };
  } catch (failure) {
    return { identity, damage: requireExpectedError(failure).problem };
  }
}

function replayConfChanges(changes: Iterable<ConfChange>): NonNullable<DiskFacts["members"]> {
  const members = new Map<bigint, AdvertisedMember>();
  const added = new Set<bigint>();
  for (const change of changes) {
    if (change.version !== 1) continue;
    const { nodeId, type, context } = change;
    const member = decodeContext(context)?.member;
    added.add(nodeId);
    if (type === "removeNode") members.delete(nodeId);
    else if (member !== undefined && member.peerUrls.length > 0)
      members.set(nodeId, { name: member.name, urls: member.peerUrls });
  }
  return { current: [...members.values()], added: added.size };
}

/** Returns the path itself, or the closest directory above it that exists. */
export function findNearestExisting(path: string): string {
  let existing = resolve(path);
  while (!existsSync(existing)) existing = dirname(existing);
  return existing;
}

/**
 * Times a series of small synced writes. If the folder does not exist yet, this measures the disk that would hold it.
 */
function measureFsync(folder: string): readonly number[] {
  const path = join(findNearestExisting(folder), `quorate-doctor-${process.pid}`);
  const file = openSync(path, "wx", 0o600);
  try {
    const bytes = new Uint8Array(WRITE_BYTES);
    const timesMs: number[] = [];
    const startedAt = performance.now();
    while (timesMs.length < WRITES && performance.now() - startedAt < MEASURE_MS) {
      writeSync(file, bytes);
      const before = performance.now();
      fdatasyncSync(file);
      timesMs.push(performance.now() - before);
    }
    return timesMs.toSorted((a, b) => a - b);
  } finally {
    closeSync(file);
    rmSync(path);
  }
}
