/**
 * The server side of TLS for accepted connections: handshake, client certificate check and logging of rejections. Each
 * connection uses the certificate files as they are when it arrives.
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

export interface TlsAcceptorOptions {
  readonly tls: ServerTls;
  /** The ALPN protocols, in order of preference. */
  readonly protocols: readonly string[];
  readonly handshakeMs: number;
  /** Called with etcd's log fields for each rejected client. */
  readonly onRejected: (fields: LogFields) => void;
  readonly onSecure: (socket: TLSSocket) => void;
}

/** @returns a function that takes over an unread connection. */
export function createTlsEnd(options: TlsAcceptorOptions): (raw: Socket) => void {
  const { tls, onSecure } = options;
  /** The TLS 1.3 traffic secrets needed to encrypt an alert. They are kept only if client certificates are checked. */
  const secrets = new WeakMap<TLSSocket, Buffer>();
  /** @returns the reason in Go's wording. */
  const logRejected = (socket: TLSSocket, error: Error): string => {
    const certificate = socket.getPeerX509Certificate();
    const names = certificate === undefined ? undefined : alternativeNames(certificate);
    // This code is the only trace of an unverified certificate, because Node just closes the connection.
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
  /** The alert must be the first record sent after the handshake. */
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
  // This server never listens. Connections are passed to it.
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
      // Node internal: without this, Node closes the connection before we can send the alert that tells the client why.
      // Unauthorized clients are rejected below. `test/node/member/node-tls.test.ts` expects the alert.
      Object.assign(socket, { _rejectUnauthorized: false });
    });
  }
  server.on("secureConnection", (socket) => {
    // The socket has no other error handler yet.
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
    // Node caches the address, so it can still be logged after the connection closes.
    remoteOf(raw);
    // A client that half-closes during the handshake can never finish it.
    raw.allowHalfOpen = false;
    server.emit("connection", raw);
  };
}

const ignore = (): void => undefined;
/**
 * The TCP socket under a TLS socket. Node internal: a TLS server has no public link between the two, and alerts and
 * shutdown need it. `test/wire/net/node-internals.test.ts` fails if `_parent` changes.
 */
export function rawOf(socket: Socket): Socket {
  return (socket as Socket & { readonly _parent?: Socket | null })._parent ?? socket;
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  if (remoteAddress === undefined) return "";
  return joinHostPort(remoteAddress, remotePort ?? 0);
}
