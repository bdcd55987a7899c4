/** One connection to a member: plain, TLS, or through a socket file. */
import { connect as connectPlain, isIP, type Socket } from "node:net";
import { connect as connectSecure } from "node:tls";
import type { DialTarget } from "../../wire/net/dial-target.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";
import { tlsErrorText } from "../../wire/pki/tls-error.ts";

/** As Go's transport. */
const HANDSHAKE_MS = 10_000;
const KEEP_ALIVE_MS = 30_000;

export interface ConnectOptions {
  readonly tls: ClientTls;
  /** Until the connection stands, without TLS's handshake. */
  readonly dialTimeoutMs: number;
  /** What is offered by ALPN. */
  readonly protocols: readonly string[];
}

/** Rejects with the reason in words. The connection is the caller's to listen to for errors from then on. */
export async function connectTo(url: DialTarget, options: ConnectOptions): Promise<Socket> {
  const { host, port, socketPath } = url;
  const raw = connectPlain({
    ...(socketPath === undefined ? { host, port } : { path: socketPath }),
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
  });
  await established(raw, "connect", options.dialTimeoutMs, "dial");
  if (!url.secure) return raw;
  const secure = connectSecure({
    ...options.tls.options(),
    socket: raw,
    host,
    // An address is no name to ask for (RFC 6066 §3).
    ...(host === "" || isIP(host) !== 0 ? {} : { servername: host }),
    ALPNProtocols: [...options.protocols],
  });
  await established(secure, "secureConnect", HANDSHAKE_MS, "TLS handshake");
  return secure;
}

/** Resolves with the event; destroys the connection and rejects when it fails or takes longer. */
function established(socket: Socket, event: string, timeoutMs: number, what: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (): void => {
      clearTimeout(timer);
      socket.off(event, onDone).off("error", onError).off("close", onClose);
    };
    const onDone = (): void => {
      settle();
      resolve();
    };
    const onError = (error: Error): void => {
      settle();
      // What comes after it is of no interest.
      socket.on("error", () => undefined).destroy();
      reject(new Error(`${what}: ${tlsErrorText(error)}`, { cause: error }));
    };
    const onClose = (): void => onError(new Error("EOF"));
    const timer = setTimeout(() => onError(new Error("i/o timeout")), timeoutMs);
    socket.once(event, onDone).once("error", onError).once("close", onClose);
  });
}
