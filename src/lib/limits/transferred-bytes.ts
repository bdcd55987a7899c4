/** The progress of a connection, measured where bytes enter and leave the process. */
import type { Socket } from "node:net";

/**
 * Node's public counters do not move until a write is complete, which takes minutes for a large response on a slow
 * link. These fields are libuv's counters, and a test fails if Node removes them.
 */
interface SocketInternals {
  /** The TCP socket under a TLS socket. */
  readonly _parent?: SocketInternals | null;
  readonly _handle?: { readonly bytesWritten: number; readonly writeQueueSize: number } | null;
}

/** Returns the bytes received plus the bytes that the operating system has accepted for sending. */
export function getTransferredBytes(socket: Socket & SocketInternals): number {
  const handle = (socket._parent ?? socket)._handle;
  return socket.bytesRead + (handle ? handle.bytesWritten - handle.writeQueueSize : 0);
}
