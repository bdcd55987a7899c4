/** `wal dump`: prints the log of a quorate or etcd member, record by record, without changing it. */

import { once } from "node:events";
import { join } from "node:path";
import { decodeRecordData } from "#etcd-core/wal/contents.ts";
import { describeEntry, describeRecord, ENTRY_KINDS, type EntryKind } from "#etcd-core/wal/describe.ts";
import { type LogEnd, listSegments, readRecords, selectSegments } from "#etcd-core/wal/log-reader.ts";
import { RecordType } from "#etcd-core/wal/record.ts";
import { RefusedError } from "#lib/errors.ts";
import { boolean, integer, list } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import { command } from "../command.ts";
import { CtlError, getSingleArgument } from "../exit.ts";

/** Values are cut to this length unless `--full` is given. */
const VALUE_CHARS = 200;

/** The exit code for a readable log whose last write is torn. */
const EXIT_TORN = 3;

export const walDump = command({
  usage: "dump [options] <directory>",
  more: `Give a data directory or a write-ahead log directory. The exit code is 1 if the log is damaged or missing.
  It is 3 if only the last write is incomplete, which the member repairs at startup.`,
  flags: {
    "start-index": integer("skip entries before this index", 0, 0, Number.MAX_SAFE_INTEGER),
    "entry-type": list("print only entries of these types: conf, empty, v2, v3, unreadable", {
      each: parseKind,
    }),
    full: boolean("do not truncate long values"),
  },
  async run(_session, args, values) {
    const given = getSingleArgument(args, "wal dump requires exactly one argument");
    const directory = findLog(given);
    const valueChars = values.full ? Number.POSITIVE_INFINITY : VALUE_CHARS;
    const isFiltered = values.entryType.length > 0;
    const records = readRecords(
      directory,
      selectSegments(directory, findStartIndex(directory, values.startIndex)),
    );
    let path = "";
    let lastIndex = 0;
    let shown = 0;
    for (;;) {
      const step = records.next();
      if (step.done === true) {
        await printLine(describeEnd(step.value, shown));
        if (step.value.torn) throw new CtlError(EXIT_TORN, "");
        return;
      }
      const record = step.value;
      if (record.path !== path) await printLine(`segment   ${record.path}`);
      path = record.path;
      if (record.type !== RecordType.entry) {
        if (!isFiltered) await printLine(decodeRecordData(record, () => describeRecord(record)));
        continue;
      }
      const described = describeEntry(decodeRecordData(record, decodeEntry), valueChars);
      const { index } = described.entry;
      const replaced = index <= lastIndex ? ` (replaces ${index} to ${lastIndex})` : "";
      lastIndex = index;
      if (index < values.startIndex || (isFiltered && !values.entryType.includes(described.kind))) continue;
      shown += 1;
      await printLine(`${described.text}${replaced}`);
    }
  },
});

function describeEnd({ path, offset, size, torn }: LogEnd, shown: number): string {
  const end = `end       ${path} at offset ${offset} of ${size} bytes; ${plural(shown, "entry", "entries")} shown`;
  return torn
    ? `${end}\ntorn      the last write is incomplete after offset ${offset}; the member truncates it at startup`
    : end;
}

/** Finds the log in a data directory, a `member` folder or a log directory. @throws RefusedError no_log */
function findLog(given: string): string {
  for (const directory of [join(given, "member/wal"), join(given, "wal"), given])
    if (listSegments(directory).length > 0) return directory;
  throw new RefusedError(
    "no_log",
    `no write-ahead log in ${given}: give a data directory, or a directory with *.wal files`,
  );
}

/**
 * Returns the index to start reading at. The log may begin after the requested index, because old segments are removed.
 */
function findStartIndex(directory: string, requested: number): number {
  return Math.max(requested, listSegments(directory)[0]?.index ?? 0);
}

function parseKind(text: string): EntryKind {
  const kind = ENTRY_KINDS.find((each) => each === text);
  if (kind === undefined) throw new Error(`expected one or more of ${ENTRY_KINDS.join(", ")}`);
  return kind;
}

/** Prints a line and respects backpressure, because a log can be larger than the available memory. */
async function printLine(text: string): Promise<void> {
  if (!process.stdout.write(`${text}\n`)) await once(process.stdout, "drain");
}
