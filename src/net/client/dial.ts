/** Outgoing connections for every client in the program: TCP or a Unix socket, with optional TLS and HTTP proxy. */

import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect as connectPlain, isIP, type Socket } from "node:net";
import { unescape as unescapeUrl } from "node:querystring";
import type { ConnectionOptions } from "node:tls";
import { IoTimeout } from "#lib/io-timeout.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { http } from "#lib/node-http.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { type AddressResolver, createSocketLookup } from "#lib/resolver.ts";
import { chooseTrust } from "../pki/trust.ts";
import { type DialTarget, formatHostHeader, toDialTarget } from "./dial-target.ts";
import type { HandshakeAllowance } from "./handshake-allowance.ts";

/** Called for each new connection, so that renewed certificates take effect. */
export type ConnectTls = () => ConnectionOptions;

export interface DialOptions {
  /** Used if the target is secure. It may set `ALPNProtocols`. */
  readonly tls?: ConnectTls | undefined;
  /** The default is `systemResolver`. */
  readonly resolver?: AddressResolver | undefined;
  /** The limit for connecting. Absent or 0 means no limit. */
  readonly dialTimeoutMs?: number | undefined;
  /** The limit for the TLS handshake that follows. The default is `dialTimeoutMs`. */
  readonly handshakeTimeoutMs?: number;
  /** Records how long the handshake lasts, and extends the limits of the next attempt. */
  readonly allowance?: HandshakeAllowance | undefined;
  /** Called when the server has accepted the connection, and again after the TLS handshake. */
  readonly onProgress?: () => void;
}

export interface ProxyDialOptions extends DialOptions {
  /** An HTTP proxy to tunnel through. The URL may contain credentials. */
  readonly proxy?: URL | undefined;
  /** Cancels the attempt. It has no effect on an established connection. */
  readonly signal?: AbortSignal | undefined;
}

/** etcd's TCP keep-alive interval. */
export const TCP_KEEP_ALIVE_MS = 30_000;

/** Resolves when the connection is ready for data. The caller must then listen for its errors. */
export async function dial(target: DialTarget, options: ProxyDialOptions): Promise<Socket> {
  const { proxy, signal } = options;
  const tunnel = proxy && (await openTunnel(target, proxy, options));
  if (tunnel !== undefined && !target.secure) return tunnel;
  let socket = tunnel;
  try {
    socket = openSocket(target, options, tunnel);
    await once(socket, getReadyEvent(target), { signal });
    return socket;
  } catch (error) {
    socket?.on("error", () => undefined).destroy();
    throw error;
  }
}

/** Starts connecting. The socket emits `getReadyEvent(target)` or an error, and destroying it cancels the attempt. */
export function openSocket(target: DialTarget, options: DialOptions, tunnel?: Socket): Socket {
  const { host, port, socketPath, secure } = target;
  const { tls, dialTimeoutMs = 0, handshakeTimeoutMs = dialTimeoutMs, allowance, onProgress } = options;
  const address =
    socketPath === undefined
      ? { host, port, lookup: createSocketLookup(options.resolver) }
      : { path: socketPath };
  const socket = secure
    ? loadNodeTls().connect({ ...address, ...buildTlsOptions(target, tls?.()), socket: tunnel })
    : connectPlain(address);
  socket.setNoDelay(true).setKeepAlive(true, TCP_KEEP_ALIVE_MS);
  if (secure) socket.prependOnceListener("error", removeNodeAdvice);

  const startTimeout = (ms: number): IoTimeout | undefined => {
    const fail = (): void =>
      void socket.destroy(new Error(`no connection to ${target.text} within ${ms} ms`));
    return ms > 0 ? new IoTimeout(ms, fail) : undefined;
  };
  let timeout = startTimeout(dialTimeoutMs);
  let connectedAt: number | undefined;
  const onConnect = (): void => {
    connectedAt = performance.now();
    timeout?.clear();
    timeout = startTimeout(
      handshakeTimeoutMs && (allowance?.extend(handshakeTimeoutMs) ?? handshakeTimeoutMs),
    );
    onProgress?.();
  };
  const finish = (): void => {
    socket.off("error", finish).off("close", finish);
    timeout?.clear();
    allowance?.record(connectedAt === undefined ? 0 : performance.now() - connectedAt);
    if (!socket.destroyed) onProgress?.();
  };
  if (tunnel !== undefined) onConnect();
  else if (secure) socket.once("connect", onConnect);
  // Finish on "error" as well as on "close", because a caller may already retry between the two events.
  return socket.once(getReadyEvent(target), finish).once("error", finish).once("close", finish);
}

/** Node advises its own flag when it distrusts a certificate. That does not help, because quorate chooses the CAs itself. */
function removeNodeAdvice(error: Error): void {
  const advice = /; [^;]*\bNode\.js\b.*/;
  if (advice.test(error.message)) error.message = error.message.replace(advice, "");
}

/** Names the event after which the socket can carry a request. */
export function getReadyEvent({ secure }: DialTarget): string {
  return secure ? "secureConnect" : "connect";
}

function buildTlsOptions({ host, socketPath }: DialTarget, given: ConnectionOptions = {}): ConnectionOptions {
  // etcd names socket files HOST:PORT, and their certificates are for HOST.
  const hostname = socketPath === undefined ? withoutZone(host) : /^([^/:]+)(?::\d+)?$/.exec(socketPath)?.[1];
  const name = given.servername || hostname || "localhost";
  const check = given.checkServerIdentity ?? loadNodeTls().checkServerIdentity;
  return {
    ...given,
    // SNI does not allow IP addresses (RFC 6066 §3).
    servername: isIP(name) === 0 ? name : "",
    checkServerIdentity: (_host, certificate) => check(name, certificate),
  };
}

/** Sends CONNECT (RFC 9110 §9.3.6). Only `signal` limits the wait for the proxy's response. */
async function openTunnel(
  target: DialTarget,
  proxy: URL,
  { dialTimeoutMs, signal }: ProxyDialOptions,
): Promise<Socket> {
  const path = formatHostHeader(target);
  const request = http.request({
    method: "CONNECT",
    path,
    headers: { Host: path, ...buildBasicAuthHeader("Proxy-Authorization", proxy) },
    createConnection: () => openSocket(toDialTarget(proxy), { dialTimeoutMs, tls: chooseTrust }),
  });
  try {
    const connected = await once(request.end(), "connect", { signal });
    const [{ statusCode, statusMessage }, socket, head] = connected as [IncomingMessage, Socket, Buffer];
    if (statusCode !== 200) {
      socket.destroy();
      throw new Error(`the proxy rejected the connection to ${path}: ${statusCode} ${statusMessage}`);
    }
    // The server's first bytes may have arrived together with the proxy's response.
    if (head.length > 0) socket.unshift(head);
    return socket;
  } catch (error) {
    request.on("error", () => undefined).destroy();
    throw error;
  }
}

/** Returns the header for the credentials in a URL, or an empty object if it has none. */
export function buildBasicAuthHeader(header: string, { username, password }: URL): Record<string, string> {
  if (username === "" && password === "") return {};
  // Unlike decodeURIComponent, this accepts a password with a bare "%".
  return {
    [header]: `Basic ${Buffer.from(unescapeUrl(`${username}:${password}`)).toString("base64")}`,
  };
}
