/**
 * The server's end of TLS on connections that somebody else has accepted: handshake, certificate check, and a line in
 * the log for who is refused. Each connection is served with the certificate that the files hold when it begins.
 */
import type { Socket } from "node:net";
import { createServer, type SecureContextOptions, type TLSSocket } from "node:tls";
import { toError } from "../../lib/errors.ts";
import { joinHostPort } from "../../lib/host-port.ts";
import type { LogFields } from "../../lib/logger.ts";
import { alternativeNames } from "../pki/host-name.ts";
import type { ServerTls } from "../pki/tls.ts";
import { alertFor, firstAlert, firstSecretIn } from "../pki/tls-alert.ts";
import { tlsErrorText } from "../pki/tls-error.ts";

export interface TlsEndOptions {
  readonly tls: ServerTls;
  /** Offered by ALPN, the dearest first. */
  readonly protocols: readonly string[];
  /** How long a handshake may take. */
  readonly handshakeMs: number;
  /** Told of each client that is refused, with what etcd logs of it. */
  readonly onRejected: (fields: LogFields) => void;
  readonly onSecure: (socket: TLSSocket) => void;
}

/** @returns takes a connection over, from its first byte on. */
export function createTlsEnd(options: TlsEndOptions): (raw: Socket) => void {
  const { tls, onSecure } = options;
  /** What an alert takes, of clients that speak TLS 1.3 and whose certificate is looked at. */
  const secrets = new WeakMap<TLSSocket, Buffer>();
  /** @returns why, in Go's words. */
  const logRejected = (socket: TLSSocket, error: Error): string => {
    const certificate = socket.getPeerX509Certificate();
    const names = certificate === undefined ? undefined : alternativeNames(certificate);
    // An unverified certificate leaves no other trace than this code: the connection just ends.
    const code = socket.authorizationError as unknown as string | undefined;
    const reason = tlsErrorText(code ? Object.assign(new Error(code), { code }) : error);
    options.onRejected({
      "remote-addr": remoteOf(rawOf(socket)),
      "server-name": typeof socket.servername === "string" ? socket.servername : "",
      ...(names === undefined ? {} : { "ip-addresses": names.ip, "dns-names": names.dns }),
      error: reason,
    });
    return reason;
  };
  const reject = (socket: TLSSocket, error: Error): void => {
    logRejected(socket, error);
    socket.destroy();
  };
  /** To be called before anything else is said to the client. */
  const rejectByAlert = (socket: TLSSocket, error: Error): void => {
    const alert = alertFor(logRejected(socket, error));
    const secret = secrets.get(socket);
    const record = secret && firstAlert(socket.getCipher().standardName, secret, alert);
    if (record === undefined) socket.destroy();
    else rawOf(socket).write(record, () => socket.destroy());
  };

  const serve = (socket: TLSSocket): void => {
    socket.off("error", ignore);
    if (!socket.destroyed) onSecure(socket);
  };

  let served: SecureContextOptions = tls.material();
  // Never listens: connections are handed to it.
  const server = createServer({
    ...served,
    requestCert: tls.clientCertAuth,
    rejectUnauthorized: tls.clientCertAuth,
    handshakeTimeout: options.handshakeMs,
    ALPNProtocols: [...options.protocols],
  });
  if (tls.clientCertAuth) {
    server.on("keylog", (line, socket) => {
      const secret = firstSecretIn(line);
      if (secret === undefined) return;
      secrets.set(socket, secret);
      // Node would end the connection at once. Who is not authorized is refused below.
      Object.assign(socket, { _rejectUnauthorized: false });
    });
  }
  server.on("secureConnection", (socket) => {
    // Nobody else listens yet.
    socket.on("error", ignore);
    let admission: Promise<void> | undefined;
    try {
      if (tls.clientCertAuth && !socket.authorized)
        throw new Error("tls: client didn't provide a certificate");
      admission = tls.admit(socket);
    } catch (error) {
      rejectByAlert(socket, toError(error));
      return;
    }
    if (admission === undefined) serve(socket);
    else
      admission.then(
        () => serve(socket),
        (error: unknown) => reject(socket, toError(error)),
      );
  });
  server.on("tlsClientError", (error, socket) => reject(socket, error));
  return (raw) => {
    const material = tls.material();
    if (material !== served) server.setSecureContext(material);
    served = material;
    // Asked now, the address is known to the log even when the connection has gone.
    remoteOf(raw);
    // A client that has said all in the middle of its handshake is gone; TLS has no use for half a connection.
    raw.allowHalfOpen = false;
    server.emit("connection", raw);
  };
}

const ignore = (): void => undefined;
/** The connection below TLS. */
export function rawOf(socket: Socket): Socket {
  return (socket as Socket & { readonly _parent?: Socket | null })._parent ?? socket;
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  if (remoteAddress === undefined) return "";
  return joinHostPort(remoteAddress, remotePort ?? 0);
}
