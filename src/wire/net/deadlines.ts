/**
 * Deadlines on single reads and writes, as Go's `SetReadDeadline` and `SetWriteDeadline` give them, where node has one
 * time-out for a connection on which nothing moves at all: a peer that reads nothing but is written to all the time would
 * live for ever. Source: etcd `client/pkg/transport/timeout_conn.go`.
 */
import type { Socket } from "node:net";

export interface Deadlines {
  /** What was written has to leave within this time; 0: whenever. */
  readonly writeMs: number;
  /** What is being read has to go on within this time; 0: whenever. */
  readonly readMs: number;
  /** True while somebody waits for bytes: silence counts then only. */
  readonly reading: () => boolean;
}

/** Looks within one deadline: how exactly it is kept. */
const LOOKS = 5;

/** Destroys the connection when a deadline passes. The watch ends with the connection. */
export function holdToDeadlines(socket: Socket, { writeMs, readMs, reading }: Deadlines): void {
  const shortest = Math.min(writeMs || Number.POSITIVE_INFINITY, readMs || Number.POSITIVE_INFINITY);
  if (!Number.isFinite(shortest)) return;
  let written = 0;
  let writtenAt = performance.now();
  let read = 0;
  let readAt = writtenAt;
  const look = (): void => {
    const now = performance.now();
    const left = socket.bytesWritten - socket.writableLength;
    if (left !== written || socket.writableLength === 0) {
      written = left;
      writtenAt = now;
    }
    if (socket.bytesRead !== read || !reading()) {
      read = socket.bytesRead;
      readAt = now;
    }
    if (writeMs > 0 && now - writtenAt >= writeMs) socket.destroy(timeout("write"));
    else if (readMs > 0 && now - readAt >= readMs) socket.destroy(timeout("read"));
  };
  const timer = setInterval(look, Math.max(1, shortest / LOOKS)).unref();
  socket.once("close", () => clearInterval(timer));
}

/** In Go's words. */
function timeout(what: "read" | "write"): NodeJS.ErrnoException {
  return Object.assign(new Error(`${what}: i/o timeout`), { code: "ETIMEDOUT" });
}
