/**
 * What a connection speaks, by what it says first. A TLS client begins with a handshake record (RFC 8446 §5.1); an
 * HTTP/2 client that knows its server ("prior knowledge", RFC 9113 §3.3) with 24 bytes that are no HTTP/1.1 request. The
 * first byte mostly settles it.
 */
import type { Socket } from "node:net";

export type Protocol = "tls" | "http1" | "http2";

const PREFACE: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const HANDSHAKE_RECORD = 0x16;

/**
 * Calls back once, when the first bytes tell; the socket then is as if nobody had read from it, and paused.
 * @param timeoutMs A client that has sent too little by then is sent away.
 */
export function whenProtocolIsKnown(
  socket: Socket,
  timeoutMs: number,
  known: (protocol: Protocol) => void,
): void {
  let seen: Buffer | undefined;
  const sendAway = (): void => {
    socket.destroy();
  };
  const forget = (): void => {
    clearTimeout(timer);
    socket.off("data", onData).off("end", sendAway).off("error", sendAway).off("close", forget);
  };
  const onData = (chunk: Buffer): void => {
    seen = seen === undefined ? chunk : Buffer.concat([seen, chunk]);
    const protocol = protocolOf(seen);
    if (protocol === undefined) return;
    forget();
    socket.pause();
    socket.unshift(seen);
    known(protocol);
  };
  const timer = setTimeout(sendAway, timeoutMs);
  socket.on("data", onData).on("end", sendAway).on("error", sendAway).on("close", forget);
}

/** @returns undefined while more has to be seen. */
function protocolOf(seen: Buffer): Protocol | undefined {
  if (seen[0] === HANDSHAKE_RECORD) return "tls";
  const length = Math.min(seen.length, PREFACE.length);
  const isHttp2 = seen[0] === PREFACE[0] && PREFACE.compare(seen, 0, length, 0, length) === 0;
  if (!isHttp2) return "http1";
  return length < PREFACE.length ? undefined : "http2";
}
