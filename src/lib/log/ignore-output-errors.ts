/** Keeps a broken or stalled log from harming a server. */
import type { Writable } from "node:stream";

/** Log lines are dropped while this many bytes are still waiting for their reader. */
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;

/** Drops the text if the reader has stalled, because Node would otherwise keep everything for a pipe in memory. */
export function writeUnlessStalled(stream: Writable, text: string): void {
  if (stream.writableLength < BACKLOG_BYTES_MAX) stream.write(text);
}

/**
 * Lets a server keep running if its log is closed or on a full disk. Lines are lost until the log can be written again.
 */
export function ignoreOutputErrors(): void {
  for (const stream of [process.stdout, process.stderr]) stream.off("error", ignore).on("error", ignore);
}

function ignore(): void {}
