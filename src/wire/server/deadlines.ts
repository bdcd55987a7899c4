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
export function holdToDeadlines(socket: Socket, { writeMs, readMs, reading }: Deadlines): void {
  const shortest = Math.min(writeMs || Number.POSITIVE_INFINITY, readMs || Number.POSITIVE_INFINITY);
  if (!Number.isFinite(shortest)) return;
  let written = 0;
  let writtenAt = performance.now();
  let read = 0;
  let readAt = writtenAt;
  const check = (): void => {
    const now = performance.now();
    const flushed = socket.bytesWritten - socket.writableLength;
    if (flushed !== written || socket.writableLength === 0) {
      written = flushed;
      writtenAt = now;
    }
    if (socket.bytesRead !== read || !reading()) {
      read = socket.bytesRead;
      readAt = now;
    }
    if (writeMs > 0 && now - writtenAt >= writeMs) socket.destroy(timeout("write"));
    else if (readMs > 0 && now - readAt >= readMs) socket.destroy(timeout("read"));
  };
  const timer = setInterval(check, Math.max(1, shortest / CHECKS_PER_DEADLINE)).unref();
  socket.once("close", () => clearInterval(timer));
}

/** Uses Go's wording. */
function timeout(what: "read" | "write"): NodeJS.ErrnoException {
  return Object.assign(new Error(`${what}: i/o timeout`), { code: "ETIMEDOUT" });
}
