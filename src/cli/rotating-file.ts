/**
 * A file that grows line by line and is put aside when it is full, as lumberjack does for etcd: the same names, the same
 * limits. Lines are written at once, so that the last words of a process that ends are in the file.
 * Source: natefinch/lumberjack v2.
 */
import {
  closeSync,
  createReadStream,
  createWriteStream,
  fstatSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeSync,
} from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { makeDirectory } from "../lib/make-directory.ts";

/** 0 is no limit, but for the size. */
export interface Rotation {
  readonly maxSizeMb: number;
  readonly maxAgeDays: number;
  readonly maxBackups: number;
  /** Old files are named in local time; else in UTC. */
  readonly localTime: boolean;
  readonly compress: boolean;
}

export interface LogFile {
  /** @throws Error when the disk refuses. */
  write(line: string): void;
  /** Waits until what was put aside is compressed, too. */
  close(): Promise<void>;
}

const MEGABYTE = 1024 * 1024;
const DAY_MS = 86_400_000;

/**
 * Appends to a file, which is made if need be, with its folders.
 * @param rotation Undefined: it grows for ever.
 * @param now Milliseconds since 1970.
 * @throws Error as node:fs does.
 */
export function openLogFile(path: string, rotation?: Rotation, now: () => number = Date.now): LogFile {
  if (rotation !== undefined) makeDirectory(dirname(path), 0o755);
  const open = (): number => openSync(path, "a", rotation === undefined ? 0o644 : 0o600);
  let file = open();
  let size = fstatSync(file).size;
  /** One at a time: two compressions never touch the same files. */
  let tidying: Promise<void> = Promise.resolve();

  const rotate = (limits: Rotation): void => {
    closeSync(file);
    renameSync(path, backupName(path, now(), limits.localTime));
    file = open();
    size = 0;
    tidying = tidying.then(() => tidy(path, limits, now()));
  };
  return {
    write(line) {
      const bytes = Buffer.from(line);
      if (rotation !== undefined && size > 0 && size + bytes.length > rotation.maxSizeMb * MEGABYTE)
        rotate(rotation);
      size += writeSync(file, bytes);
    },
    async close() {
      await tidying;
      closeSync(file);
    },
  };
}

/** `etcd.log` put aside is `etcd-2006-01-02T15-04-05.000.log`. */
function backupName(path: string, at: number, localTime: boolean): string {
  const offset = localTime ? -new Date(at).getTimezoneOffset() * 60_000 : 0;
  const time = new Date(at + offset).toISOString().slice(0, 23).replaceAll(":", "-");
  const extension = extname(path);
  return join(dirname(path), `${basename(path, extension)}-${time}${extension}`);
}

/** Removes what is too much or too old, and compresses the rest. Trouble here must not stop a node: the next time mends it. */
async function tidy(path: string, limits: Rotation, at: number): Promise<void> {
  try {
    const extension = extname(path);
    const prefix = `${basename(path, extension)}-`;
    const backups = readdirSync(dirname(path))
      .flatMap((name) => {
        const time = name.startsWith(prefix)
          ? timeOf(name.slice(prefix.length), extension, limits.localTime)
          : undefined;
        return time === undefined ? [] : [{ file: join(dirname(path), name), time }];
      })
      .toSorted((a, b) => b.time - a.time);
    for (const [place, { file, time }] of backups.entries()) {
      const tooMany = limits.maxBackups > 0 && place >= limits.maxBackups;
      const tooOld = limits.maxAgeDays > 0 && at - time > limits.maxAgeDays * DAY_MS;
      if (tooMany || tooOld) rmSync(file);
      else if (limits.compress && !file.endsWith(GZIP)) await compress(file);
    }
  } catch {
    // The log is where this would be told; it is the log that is in trouble.
  }
}

const GZIP = ".gz";

function timeOf(rest: string, extension: string, localTime: boolean): number | undefined {
  const plain = rest.endsWith(GZIP) ? rest.slice(0, -GZIP.length) : rest;
  const match = /^(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d\.\d{3})$/.exec(
    plain.endsWith(extension) ? plain.slice(0, plain.length - extension.length) : "",
  );
  if (match === null) return undefined;
  const [, date, hours, minutes, seconds] = match;
  return Date.parse(`${date}T${hours}:${minutes}:${seconds}${localTime ? "" : "Z"}`);
}

async function compress(file: string): Promise<void> {
  const { createGzip } = await import("node:zlib");
  await pipeline(createReadStream(file), createGzip(), createWriteStream(`${file}${GZIP}`, { mode: 0o600 }));
  rmSync(file);
}
