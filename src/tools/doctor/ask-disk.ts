/** A data directory: whose it is, who may use it, and how long its disk takes to make a write durable. */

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
import { codeOf, EnvironmentError, messageOf, RefusedError } from "../../lib/errors.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";
import { dataPaths } from "../../node/member/data-paths.ts";
import { decodeContext } from "../../node/membership/member-json.ts";
import type { ConfChange } from "../../node/raft/conf.ts";
import { confChangeIn } from "../../node/raft/conf-entry.ts";
import { decodeEntry } from "../../node/raft/raftpb.ts";
import { listSegments, readRecords, selectSegments } from "../../node/storage/wal/log-reader.ts";
import { RecordType } from "../../node/storage/wal/record.ts";
import { REPLACE } from "../../node/storage/wal/wal-error.ts";
import { decodeMetadata, type Metadata } from "../../wire/proto/metadata.ts";
import type { Advertised } from "./hosts.ts";

export interface DiskFacts {
  readonly dataDir: string;
  readonly kind: "absent" | "empty" | "other" | "member" | "proxy" | "both";
  /** Why it cannot be used by whoever asks, and the system's code for it, like `EACCES`; undefined where it can. */
  readonly problem: { readonly code: string; readonly message: string } | undefined;
  /** Who may do what: `0o700`; undefined where it is not there. */
  readonly mode: number | undefined;
  /** Of each write that was made durable, ascending; none where nothing could be written. */
  readonly syncMs: readonly number[];
  /** Whose log it is; undefined without one. */
  readonly identity: Metadata | undefined;
  /** Why a member cannot read its log; undefined where it can. */
  readonly damage: string | undefined;
  /** Undefined unless the log goes back to the cluster's creation. `added` includes members that were removed since. */
  readonly members?: { readonly current: readonly Advertised[]; readonly added: number };
}

type LogFacts = Pick<DiskFacts, "identity" | "damage" | "members">;

/** A data directory without a member may already contain these. */
const BEFORE_FIRST_START = ["fixtures", "discovery-registration", "lost+found"];
/** About what one entry of the log takes. */
const WRITE_BYTES = 4096;
const WRITES = 60;
/** A disk so slow that this is over before has shown it. */
const MEASURE_MS = 3000;

export function askDisk(place: Pick<NodeConfig, "dataDir" | "walDir">): DiskFacts {
  const { dataDir, walDir } = place;
  const facts: DiskFacts = {
    dataDir,
    kind: "absent",
    problem: undefined,
    mode: undefined,
    syncMs: [],
    identity: undefined,
    damage: undefined,
  };
  try {
    const syncMs = measure(walDir === "" ? dataDir : walDir);
    if (!existsSync(dataDir)) return { ...facts, syncMs, ...lookAtLog(dataPaths(place).wal) };
    const names = readdirSync(dataDir);
    const [member, proxy] = [names.includes("member"), names.includes("proxy")];
    return {
      ...facts,
      syncMs,
      kind:
        member && proxy
          ? "both"
          : member
            ? "member"
            : proxy
              ? "proxy"
              : names.every((name) => BEFORE_FIRST_START.includes(name))
                ? "empty"
                : "other",
      mode: statSync(dataDir).mode & 0o777,
      ...lookAtLog(dataPaths(place).wal),
    };
  } catch (failure) {
    const code = codeOf(failure);
    return { ...facts, problem: { code, message: messageOf(failure) } };
  }
}

/** All of it, as a member reads it when it starts. */
function lookAtLog(directory: string): LogFacts {
  const first = readLog(directory);
  // A member that runs writes meanwhile, and half of a record may have been seen.
  return first.damage === undefined ? first : readLog(directory);
}

function readLog(directory: string): LogFacts {
  let identity: Metadata | undefined;
  try {
    const [oldest] = listSegments(directory);
    if (oldest === undefined) return { identity, damage: undefined };
    const changes = new Map<number, ConfChange>();
    let [last, isWhole] = [0, true];
    for (const { type, data } of readRecords(directory, selectSegments(directory, oldest.index))) {
      if (type === RecordType.metadata) identity = decodeMetadata(data);
      if (type !== RecordType.entry) continue;
      const entry = decodeEntry(data);
      isWhole &&= entry.index <= last + 1;
      last = entry.index;
      // An entry replaces an earlier one with the same index.
      changes.delete(last);
      const change = confChangeIn(entry);
      if (change !== undefined) changes.set(last, change);
    }
    return {
      identity,
      damage: undefined,
      ...(isWhole && last > 0 && { members: membersAfter(changes.values()) }),
    };
  } catch (failure) {
    if (!(failure instanceof EnvironmentError || failure instanceof RefusedError)) throw failure;
    return { identity, damage: failure.message.replace(`; ${REPLACE}`, "") };
  }
}

function membersAfter(changes: Iterable<ConfChange>): NonNullable<DiskFacts["members"]> {
  const members = new Map<bigint, Advertised>();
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
export function nearestExisting(path: string): string {
  let place = resolve(path);
  while (!existsSync(place)) place = dirname(place);
  return place;
}

/** Where there is no such folder yet, on the disk that it would be on. */
function measure(folder: string): readonly number[] {
  const path = join(nearestExisting(folder), `quorate-doctor-${process.pid}`);
  const file = openSync(path, "wx", 0o600);
  try {
    const bytes = new Uint8Array(WRITE_BYTES);
    const taken: number[] = [];
    const startedAt = performance.now();
    while (taken.length < WRITES && performance.now() - startedAt < MEASURE_MS) {
      writeSync(file, bytes);
      const before = performance.now();
      fdatasyncSync(file);
      taken.push(performance.now() - before);
    }
    return taken.toSorted((a, b) => a - b);
  } finally {
    closeSync(file);
    rmSync(path);
  }
}
