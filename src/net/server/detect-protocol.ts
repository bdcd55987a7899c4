/**
 * Detects a connection's protocol. A TLS client starts with a handshake record (RFC 8446 §5.1), and an HTTP/2 client
 * with a 24-byte preface (RFC 9113 §3.3). The first byte is usually enough.
 */

import type { Socket } from "node:net";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { IoTimeout } from "#lib/io-timeout.ts";

export type DetectedProtocol = "tls" | "http1" | "http2";

const PREFACE: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const HANDSHAKE_RECORD = 0x16;
const RECORD_HEAD_BYTES = 5;
const RECORD_BYTES_MAX = 16_384;

/**
 * Reads a connection's first bytes to detect its protocol. `onDetected` is called at most once, with the socket paused
 * and those bytes put back.
 * @param timeoutMs The connection is closed if its protocol is still unknown after this time.
 * @param onFailed Called instead of `onDetected` if that time passes or the client disconnects.
 */
export function detectProtocol(
  socket: Socket,
  timeoutMs: number,
  onDetected: (protocol: DetectedProtocol, firstBytes: Buffer) => void,
  onFailed?: (isLate: boolean) => void,
): void {
  let seen: Buffer | undefined;
  const disconnect = (): void => {
    onFailed?.(false);
    socket.destroy();
  };
  const cleanUp = (): void => {
    timer.clear();
    socket.off("data", onData).off("end", disconnect).off("error", disconnect).off("close", cleanUp);
  };
  const onData = (chunk: Buffer): void => {
    // `Buffer.concat` would keep a whole block of Node's pool while the connection waits.
    seen = seen === undefined ? chunk : Buffer.from(concatBytes([seen, chunk]).buffer);
    const protocol = identifyProtocol(seen);
    if (protocol === undefined) return;
    cleanUp();
    socket.pause();
    socket.unshift(seen);
    onDetected(protocol, seen);
  };
  const timer = new IoTimeout(timeoutMs, () => {
    onFailed?.(true);
    socket.destroy();
  });
  socket.on("data", onData).on("end", disconnect).on("error", disconnect).on("close", cleanUp);
}

/** Returns the protocol that the first bytes indicate, or undefined if more bytes are needed. */
function identifyProtocol(seen: Buffer): DetectedProtocol | undefined {
  if (seen[0] === HANDSHAKE_RECORD) return isRecordPending(seen) ? undefined : "tls";
  const length = Math.min(seen.length, PREFACE.length);
  const isHttp2 = seen[0] === PREFACE[0] && PREFACE.compare(seen, 0, length, 0, length) === 0;
  if (!isHttp2) return "http1";
  return length < PREFACE.length ? undefined : "http2";
}

/**
 * Whether the first TLS record is still incomplete. We wait for the whole ClientHello, so that the expensive signature
 * of the handshake is computed during the client's turn.
 */
function isRecordPending(seen: Buffer): boolean {
  if (seen.length < RECORD_HEAD_BYTES) return true;
  const length = seen.readUInt16BE(3);
  return length <= RECORD_BYTES_MAX && seen.length < RECORD_HEAD_BYTES + length;
}
