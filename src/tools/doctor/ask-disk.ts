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
import { EnvironmentError, messageOf, RefusedError } from "../../lib/errors.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";
import { dataPaths } from "../../node/member/data-paths.ts";
import { listSegments, readRecords, selectSegments } from "../../node/storage/wal/log-reader.ts";
import { RecordType } from "../../node/storage/wal/record.ts";
import { REPLACE } from "../../node/storage/wal/wal-error.ts";
import { decodeMetadata, type Metadata } from "../../wire/proto/metadata.ts";

export interface DiskFacts {
  readonly dataDir: string;
  readonly kind: "absent" | "empty" | "member" | "proxy" | "both";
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
}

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
    if (!existsSync(dataDir)) return { ...facts, syncMs };
    const names = readdirSync(dataDir);
    const [member, proxy] = [names.includes("member"), names.includes("proxy")];
    return {
      ...facts,
      syncMs,
      kind: member && proxy ? "both" : member ? "member" : proxy ? "proxy" : "empty",
      mode: statSync(dataDir).mode & 0o777,
      ...lookAtLog(dataPaths(place).wal),
    };
  } catch (failure) {
    const code = failure instanceof Error && "code" in failure ? String(failure.code) : "";
    return { ...facts, problem: { code, message: messageOf(failure) } };
  }
}

/** All of it, as a member reads it when it starts. */
function lookAtLog(directory: string): Pick<DiskFacts, "identity" | "damage"> {
  const first = readLog(directory);
  // A member that runs writes meanwhile, and half of a record may have been seen.
  return first.damage === undefined ? first : readLog(directory);
}

function readLog(directory: string): Pick<DiskFacts, "identity" | "damage"> {
  let identity: Metadata | undefined;
  try {
    const [oldest] = listSegments(directory);
    if (oldest === undefined) return { identity, damage: undefined };
    for (const { type, data } of readRecords(directory, selectSegments(directory, oldest.index)))
      if (type === RecordType.metadata) identity = decodeMetadata(data);
    return { identity, damage: undefined };
  } catch (failure) {
    if (!(failure instanceof EnvironmentError || failure instanceof RefusedError)) throw failure;
    return { identity, damage: failure.message.replace(`; ${REPLACE}`, "") };
  }
}

/** Where there is no such folder yet, on the disk that it would be on. */
function measure(folder: string): readonly number[] {
  let place = resolve(folder);
  while (!existsSync(place)) place = dirname(place);
  const path = join(place, `quorate-doctor-${process.pid}`);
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
