/** Helpers for tests that need a WAL on disk. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "pino";
import type { WalOptions } from "#etcd-core/wal/file-wal.ts";
import { formatSegmentName, type SegmentName } from "#etcd-core/wal/segment-name.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { createLoggerWithSink, silentLogger } from "#lib/log/logger.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

export const METADATA = { nodeId: 0x8e9e05c52164694dn, clusterId: 0xcdf818194e3a8c32n };

export { createTemporaryFolder as temporaryFolder };

export function buildWalOptions(directory: string, more: Partial<WalOptions> = {}): WalOptions {
  return { directory, logger: silentLogger, ...more };
}

/** Builds an entry whose data depends on its index, so that entries can be told apart. */
export function buildEntry(index: number, term = 1, bytes = 40): Entry {
  const data = new Uint8Array(bytes).fill(1 + (index % 250));
  return { type: EntryType.normal, term, index, data };
}

/** Builds the entries `from` to `to`, inclusive. */
export function buildEntries(from: number, to: number, term = 1, bytes = 40): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, i) => buildEntry(from + i, term, bytes));
}

export function getSegmentPath(directory: string, name: SegmentName): string {
  return join(directory, formatSegmentName(name));
}

/** Writes a log of one segment. @returns its folder. */
export function writeSingleSegment(bytes: Uint8Array): string {
  const directory = createTemporaryFolder();
  writeFileSync(getSegmentPath(directory, { sequence: 0, index: 0 }), bytes);
  return directory;
}

/** Reads a segment that a real etcd wrote, without its trailing zeros. */
export function readGoldenSegment(version: "3.4.23" | "3.5.16"): Uint8Array {
  return new Uint8Array(readFileSync(join(import.meta.dirname, `../golden/etcd-${version}.wal`)));
}

/** Creates a logger that records its lines. */
export function createRecordingLogger(): { readonly logger: Logger; readonly lines: [string, LogFields][] } {
  const lines: [string, LogFields][] = [];
  const logger = createLoggerWithSink("info", ({ level: _level, ts: _ts, caller: _caller, msg, ...fields }) =>
    lines.push([msg, fields]),
  );
  return { logger, lines };
}
