/**
 * The server side of TLS for accepted connections: handshake, client certificate check and logging of rejections. Each
 * connection uses the certificate files as they are when it arrives.
 */

import { type CipherGCMTypes, constants, createCipheriv, createHmac } from "node:crypto";
import type { Socket } from "node:net";
import type { SecureContextOptions, Server, TLSSocket } from "node:tls";
import { toError } from "#lib/errors.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { parseAlternativeNames } from "../pki/certificate-names.ts";
import type { ServerTls } from "../pki/tls.ts";
import { describeTlsError, UNKNOWN_AUTHORITY } from "../pki/tls-error.ts";
import { chargeHello, formatUsualGroups } from "./charge-hello.ts";

export interface TlsAcceptorOptions {
  readonly tls: ServerTls;
  /** The ALPN protocols, in order of preference. */
  readonly protocols: readonly string[];
  readonly handshakeMs: number;
  /** Only for the service. A node would take an idle client with that charge for a stalled one. */
  readonly chargesHello?: boolean;
  /** Called with etcd's log fields for each rejected client. */
  readonly onRejected: (fields: LogFields) => void;
  readonly onSecure: (socket: TLSSocket) => void;
}

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  /** This server never listens. Connections are passed to it. */
  readonly #server: Server;
  /** The TLS 1.3 traffic secrets needed to encrypt an alert. They are kept only if client certificates are checked. */
  readonly #secrets = new WeakMap<TLSSocket, Buffer>();
  /** The handshake timeouts, keyed by the TCP socket. */
  readonly #timeouts = new WeakMap<Socket, IoTimeout>();
  readonly #settings: SecureContextOptions;
  #material: SecureContextOptions;

  constructor(options: TlsAcceptorOptions) {
    const { tls } = options;
    this.#options = options;
    this.#material = tls.material();
    this.#settings = {
      // Like etcd, allow only one handshake. Further ones would escape the scheduler and the memory budget.
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      ...(options.chargesHello === true && { ecdhCurve: formatUsualGroups() }),
    };
    this.#server = loadNodeTls().createServer({
      ...this.#material,
      ...this.#settings,
      requestCert: tls.clientCertAuth,
      rejectUnauthorized: tls.clientCertAuth,
      // With `ALPNProtocols`, each socket keeps a pooled copy of the list, and so a whole block of Node's buffer pool.
      ALPNCallback: ({ protocols: offered }) => options.protocols.find((name) => offered.includes(name)),
    });
    if (tls.clientCertAuth) this.#server.on("keylog", (line, socket) => this.#keepSecret(line, socket));
    this.#server.on("secureConnection", (socket) => this.#authorize(socket));
    this.#server.on("tlsClientError", (error, socket) => this.#reject(socket, error));
  }

  /** Takes over an unread connection. */
  accept(raw: Socket): void {
    const material = this.#options.tls.material();
    if (material !== this.#material) this.#server.setSecureContext({ ...material, ...this.#settings });
    this.#material = material;
    // Read the address once now. Node caches it, so it can still be logged after the connection has closed.
    formatRemoteAddress(raw);
    // A client that half-closes during the handshake can never finish it.
    raw.allowHalfOpen = false;
    // Node's own `handshakeTimeout` would count a pause of this process against the client.
    const timeout = new IoTimeout(this.#options.handshakeMs, () =>
      raw.destroy(new Error("tls: handshake timed out")),
    );
    this.#timeouts.set(raw, timeout);
    this.#server.emit(
      "connection",
      raw.once("close", () => timeout.clear()),
    );
    if (this.#options.chargesHello === true) chargeHello(raw);
  }

  /** Logs a client that never sent a whole first record. */
  rejectEarly(raw: Socket, isLate: boolean): void {
    const error = isLate ? "tls: handshake timed out" : "EOF";
    this.#options.onRejected({ "remote-addr": formatRemoteAddress(raw), "server-name": "", error });
  }

  #keepSecret(line: Buffer, socket: TLSSocket): void {
    const secret = parseFirstSecret(line);
    if (secret === undefined) return;
    this.#secrets.set(socket, secret);
    // Node internal: without this, Node closes the connection before we can send the alert that tells the client why.
    // `#authorize` rejects the client instead. `test/unit/node/member/node-tls.slow.test.ts` expects the alert.
    Object.assign(socket, { _rejectUnauthorized: false });
  }

  #authorize(socket: TLSSocket): void {
    const { tls, onSecure } = this.#options;
    this.#timeouts.get(getTcpSocket(socket))?.clear();
    // The socket has no other error handler yet.
    socket.on("error", ignore);
    // Node caches an address when it is first read, separately for each socket, and cannot read it after a reset. A
    // request without one would escape every limit per client.
    if (socket.remoteAddress !== getTcpSocket(socket).remoteAddress) {
      socket.destroy();
      return;
    }
    let admission: Promise<void> | undefined;
    try {
      if (tls.clientCertAuth && !socket.authorized)
        throw new Error("tls: client didn't provide a certificate");
      admission = tls.admit(socket);
    } catch (error) {
      this.#reject(socket, toError(error), this.#secrets.get(socket));
      return;
    }
    // The secret is a view of a pooled buffer, which would stay in memory for as long as the connection does.
    this.#secrets.delete(socket);
    const serve = (): void => {
      socket.off("error", ignore);
      if (!socket.destroyed) onSecure(socket);
    };
    if (admission === undefined) serve();
    else admission.then(serve, (error: unknown) => this.#reject(socket, toError(error)));
  }

  /**
   * Logs a rejected client and closes its connection.
   * @param secret The traffic secret for encrypting an alert. That only works if nothing has been sent since the
   * handshake.
   */
  #reject(socket: TLSSocket, error: Error, secret?: Buffer): void {
    const certificate = socket.getPeerX509Certificate();
    const names = certificate === undefined ? undefined : parseAlternativeNames(certificate);
    // This code is the only trace of an unverified certificate, because Node just closes the connection.
    const code = socket.authorizationError as unknown as string | undefined;
    const reason = describeTlsError(code ? Object.assign(new Error(code), { code }) : error);
    this.#options.onRejected({
      "remote-addr": formatRemoteAddress(getTcpSocket(socket)),
      "server-name": typeof socket.servername === "string" ? socket.servername : "",
      ...(names === undefined ? {} : { "ip-addresses": names.ip, "dns-names": names.dns }),
      error: reason,
    });
    const alert = secret && buildAlertRecord(socket.getCipher().standardName, secret, chooseAlert(reason));
    if (alert === undefined) socket.destroy();
    else getTcpSocket(socket).write(alert, () => socket.destroy());
  }
}

const ignore = (): void => undefined;
/**
 * The TCP socket under a TLS socket. Node internal: a TLS server has no public link between the two, and alerts and
 * shutdown need it. `test/unit/net/server/listener.slow.test.ts` fails if `_parent` changes.
 */
export function getTcpSocket(socket: Socket): Socket {
  return (socket as Socket & { readonly _parent?: Socket | null })._parent ?? socket;
}

// ---- alerts
// Builds the TLS 1.3 alert that tells a client why its certificate was rejected. Node closes such a connection
// silently, so the client would see only `EOF` where etcd sends `bad certificate`. Source: RFC 8446 §5.2, §6, §7.1,
// §7.3.

interface Suite {
  readonly hash: "sha256" | "sha384";
  readonly cipher: CipherGCMTypes | "chacha20-poly1305";
  readonly keyBytes: number;
}

/** OpenSSL's default TLS 1.3 suites. */
const SUITES: Readonly<Record<string, Suite>> = {
  TLS_AES_128_GCM_SHA256: { hash: "sha256", cipher: "aes-128-gcm", keyBytes: 16 },
  TLS_AES_256_GCM_SHA384: { hash: "sha384", cipher: "aes-256-gcm", keyBytes: 32 },
  TLS_CHACHA20_POLY1305_SHA256: { hash: "sha256", cipher: "chacha20-poly1305", keyBytes: 32 },
};

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const FATAL = 2;
const RECORD_TYPE = { alert: 21, applicationData: 23 } as const;

/** Alert numbers from RFC 8446 §6. */
const ALERT = { badCertificate: 42, certificateExpired: 45, unknownCa: 48 } as const;
type Alert = (typeof ALERT)[keyof typeof ALERT];

/** Returns the alert that Go sends for a verification error. Source: Go `crypto/tls` `processCertsFromClient`. */
function chooseAlert(reason: string): Alert {
  if (reason === UNKNOWN_AUTHORITY) return ALERT.unknownCa;
  if (reason === "x509: certificate has expired or is not yet valid") return ALERT.certificateExpired;
  return ALERT.badCertificate;
}

const SECRET = /^SERVER_TRAFFIC_SECRET_0 \S+ ([0-9a-f]+)/;

/** Extracts the server's first traffic secret from a line of Node's `keylog` event. Other lines give undefined. */
function parseFirstSecret(line: Buffer): Buffer | undefined {
  const [, hex] = SECRET.exec(line.toString("latin1")) ?? [];
  return hex === undefined ? undefined : Buffer.from(hex, "hex");
}

/**
 * Builds the encrypted alert record, to be written to the raw socket. It must be the first record under this secret,
 * before any session ticket.
 * @param suiteName The standard name of the cipher suite.
 * @returns undefined for an unknown suite.
 */
function buildAlertRecord(suiteName: string, secret: Buffer, alert: Alert): Buffer | undefined {
  const suite = SUITES[suiteName];
  if (suite === undefined) return undefined;
  const content = Buffer.of(FATAL, alert, RECORD_TYPE.alert);
  const header = Buffer.of(RECORD_TYPE.applicationData, 3, 3, 0, content.length + TAG_BYTES);
  // The first record has sequence number 0, so its nonce is the plain IV.
  const key = expand(suite, secret, "key", suite.keyBytes);
  const iv = expand(suite, secret, "iv", NONCE_BYTES);
  const cipher = createCipheriv(suite.cipher as CipherGCMTypes, key, iv, { authTagLength: TAG_BYTES });
  cipher.setAAD(header, { plaintextLength: content.length });
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** HKDF-Expand-Label with an empty context. `bytes` must not exceed the size of the hash. */
function expand({ hash }: Suite, secret: Buffer, label: string, bytes: number): Buffer {
  const name = `tls13 ${label}`;
  const info = Buffer.concat([Buffer.of(0, bytes, name.length), Buffer.from(name), Buffer.of(0, 1)]);
  return createHmac(hash, secret).update(info).digest().subarray(0, bytes);
}
