/**
 * Separate read and write deadlines, like Go's `SetReadDeadline` and `SetWriteDeadline`. Node has only an inactivity
 * timeout, which never fires for a peer that stops reading while we keep writing. Source: etcd
 * `client/pkg/transport/timeout_conn.go`.
 */
import type { Socket } from "node:net";

export interface Deadlines {
  /** The longest time that a write may stall; 0 means no limit. */
  readonly writeMs: number;
  /** The longest wait for more input; 0 means no limit. */
  readonly readMs: number;
  /** The read deadline applies only while this returns true. */
  readonly reading: () => boolean;
}

/** More checks make a deadline more precise. */
const CHECKS_PER_DEADLINE = 5;

/** Destroys the connection when a deadline passes. */
export function enforceDeadlines(socket: Socket, { writeMs, readMs, reading }: Deadlines): void {
  const shortest = Math.min(writeMs || Number.POSITIVE_INFINITY, readMs || Number.POSITIVE_INFINITY);
  if (!Number.isFinite(shortest)) return;
  const checkMs = Math.ceil(shortest / CHECKS_PER_DEADLINE);
  // Count checks instead of measuring time, and run each check after pending input has been read. That way, a pause of
  // this process does not close the connection.
  let written = 0;
  let writeStalledMs = 0;
  let read = 0;
  let readStalledMs = 0;
  const check = (): void => {
    const flushed = socket.bytesWritten - socket.writableLength;
    writeStalledMs = flushed !== written || socket.writableLength === 0 ? 0 : writeStalledMs + checkMs;
    readStalledMs = socket.bytesRead !== read || !reading() ? 0 : readStalledMs + checkMs;
    written = flushed;
    read = socket.bytesRead;
    if (writeMs > 0 && writeStalledMs >= writeMs) socket.destroy(timeoutError("write"));
    else if (readMs > 0 && readStalledMs >= readMs) socket.destroy(timeoutError("read"));
  };
  const timer = setInterval(() => setImmediate(check), checkMs).unref();
  socket.once("close", () => clearInterval(timer));
}

/** Creates the error for a missed deadline, in Go's wording. */
function timeoutError(what: "read" | "write"): NodeJS.ErrnoException {
  return Object.assign(new Error(`${what}: i/o timeout`), { code: "ETIMEDOUT" });
}
