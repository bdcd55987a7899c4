/** One connection to an agent. It sends a body only after the other end has shown that it is an agent of this token. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { isAbsolute } from "node:path";
import type { TLSSocket } from "node:tls";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { shortenSocketPath } from "#lib/files/socket-file.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { openSocket } from "#net/client/dial.ts";
import { type DialTarget, parseDialTarget } from "#net/client/dial-target.ts";
import { finishRequest, startRequest } from "#net/client/http-request.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";
import { NoAnswerError } from "../rules/agent-api.ts";
import type { ConnectionFailure } from "../rules/machine-survey.ts";
import type { CallerTls } from "./port-tls.ts";
import { matchesBody, SIGNATURE_HEADER, Signer, TOKEN_HEADER } from "./signer.ts";

/** Both functions are called for each new connection, and may throw. */
export interface CallerCredentials {
  readonly openKey: () => TokenKey;
  readonly openTls: () => Promise<CallerTls>;
}

export interface AgentRequest {
  readonly path: string;
  /** A request without a body is a GET. */
  readonly body?: object;
  readonly timeoutMs: number;
}

export interface AgentResponse {
  readonly status: number;
  readonly body: string;
}

/**
 * The timeout for the TLS handshake and for a quick call. It is longer than the timeout for connecting, because both
 * need CPU time on a machine that may be busy.
 */
export const ANSWER_TIMEOUT_MS = 5000;
export const PING: AgentRequest = { path: "/v1/ping", timeoutMs: ANSWER_TIMEOUT_MS };

/** A longer response fails. The limit leaves room for the longest list of backups. */
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024;
const OTHER_TOKEN: ConnectionFailure = {
  type: "foreign",
  text: "the agent uses another join URL",
  isOtherToken: true,
};
const LOCAL_TARGET: DialTarget = {
  text: "",
  secure: false,
  host: "localhost",
  port: 80,
  socketPath: undefined,
};

/** Methods throw NoAnswerError or the socket's error, and then close the connection. */
export class AgentConnection {
  readonly address: string;
  readonly socket: Socket;
  readonly #target: DialTarget;
  readonly #key: TokenKey;
  /** Undefined on the local socket. */
  readonly #signer: Signer | undefined;
  #isProven = false;

  /**
   * Connects to an agent, and verifies its certificate unless this is the local socket.
   * @param address `HOST:PORT`, or the absolute path of the local socket.
   */
  static async open(
    address: string,
    credentials: CallerCredentials,
    signal: AbortSignal,
  ): Promise<AgentConnection> {
    const key = credentials.openKey();
    if (isAbsolute(address))
      return new AgentConnection(address, await connectLocally(address, signal), LOCAL_TARGET, key);
    const target = parseDialTarget(`https://${address}`);
    if (target === undefined) throw new NoAnswerError(address, { type: "error", text: "invalid address" });
    const tls = await credentials.openTls();
    // If Node rejected the certificate itself, we could not inspect it. `verifyServer` checks it before anything is
    // sent.
    const socket = openSocket(target, {
      tls: () => ({ ...tls.options(), rejectUnauthorized: false }),
    }) as TLSSocket;
    await limitWait(socket.on("error", ignore), CONNECT_TIMEOUT_MS, signal, once(socket, "connect"));
    await limitWait(socket, ANSWER_TIMEOUT_MS, signal, once(socket, "secureConnect"));
    const failure = verifyServer(socket, tls);
    if (failure === undefined) return new AgentConnection(address, socket, target, key);
    socket.destroy();
    throw new NoAnswerError(address, failure);
  }

  private constructor(address: string, socket: Socket, target: DialTarget, key: TokenKey) {
    this.address = address;
    this.socket = socket;
    this.#target = target;
    this.#key = key;
    this.#signer = target.secure ? new Signer(key, socket as TLSSocket) : undefined;
  }

  /** Only one request may be in flight. */
  async send(request: AgentRequest, signal: AbortSignal): Promise<AgentResponse> {
    // Check the server's signature with a ping before sending a body. The body may hold the keys of another cluster's
    // backups, and the certificate alone is no proof, because an application may have one from the same CA.
    if (request.body !== undefined && !this.#isProven) await this.send(PING, signal);
    try {
      const response = await limitWait(this.socket, request.timeoutMs, signal, this.#exchange(request));
      this.#isProven = true;
      return response;
    } catch (error) {
      const cause: unknown = this.socket.errored ?? error;
      this.socket.destroy();
      throw cause;
    }
  }

  async #exchange({ path, body }: AgentRequest): Promise<AgentResponse> {
    // Node's HTTP client would wait forever for the events of a socket that has already closed.
    if (!this.socket.writable) throw Object.assign(new Error("the connection has closed"), { code: "EPIPE" });
    const signer = this.#signer;
    const head = { method: body === undefined ? "GET" : "POST", path };
    const text = body === undefined ? "" : JSON.stringify(body);
    const headers = {
      connection: "keep-alive",
      "content-length": Buffer.byteLength(text),
      ...(signer && { [SIGNATURE_HEADER]: signer.sign(head, text) }),
    };
    const response = await finishRequest(
      startRequest({ ...head, headers, target: this.#target, socket: this.socket }),
      text,
    );
    const status = response.statusCode ?? 0;
    const proof = response.headers[signer === undefined ? TOKEN_HEADER : SIGNATURE_HEADER];
    if (typeof proof !== "string") throw new NoAnswerError(this.address, OTHER_PROGRAM);
    const isOurs =
      signer === undefined
        ? this.#key.matchesAny(proof.split(","))
        : signer.verify({ ...head, status }, proof);
    if (!isOurs) throw new NoAnswerError(this.address, OTHER_TOKEN);
    const bytes = await readBody(response, RESPONSE_BYTES_MAX);
    if (signer !== undefined && !matchesBody(proof, bytes))
      throw new NoAnswerError(this.address, OTHER_PROGRAM);
    return { status, body: bytes.toString() };
  }
}

async function connectLocally(address: string, signal: AbortSignal): Promise<Socket> {
  const { path, release } = shortenSocketPath(address);
  const socket = connect({ path }).on("error", ignore);
  await limitWait(socket, CONNECT_TIMEOUT_MS, signal, once(socket, "connect")).finally(release);
  return socket;
}

function verifyServer(socket: TLSSocket, tls: CallerTls): ConnectionFailure | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return OTHER_PROGRAM;
  if (!socket.authorized)
    return tls.isFromOtherToken(certificate)
      ? OTHER_TOKEN
      : toCertificateFailure(String(socket.authorizationError));
  try {
    tls.check(certificate);
    return undefined;
  } catch (error) {
    return toCertificateFailure(getErrorMessage(error));
  }
}

const ignore = (): void => undefined;

/**
 * A running machine accepts a connection at once, because the kernel does that. The timeout allows for one lost packet.
 */
export const CONNECT_TIMEOUT_MS = 2000;

/**
 * Awaits `wait`, and destroys the socket if the signal aborts or the time runs out. A timeout has the code ETIMEDOUT.
 * @param wait Must reject when the socket fails.
 */
export async function limitWait<T>(
  socket: Socket,
  ms: number,
  signal: AbortSignal,
  wait: Promise<T>,
): Promise<T> {
  const timeout = new IoTimeout(ms, () =>
    socket.destroy(Object.assign(new Error("timed out"), { code: "ETIMEDOUT" })),
  );
  const cancel = (): void => void socket.destroy(new Error("canceled"));
  // Many calls share one signal, and Node warns about more than ten listeners on it.
  const own = AbortSignal.any([signal]);
  if (own.aborted) cancel();
  own.addEventListener("abort", cancel);
  try {
    return await wait;
  } finally {
    timeout.clear();
    own.removeEventListener("abort", cancel);
  }
}

export const TIMED_OUT: ConnectionFailure = { type: "timeout", text: "timed out" };
export const CLOSED: ConnectionFailure = { type: "error", text: "connection closed without an answer" };
export const OTHER_PROGRAM: ConnectionFailure = { type: "foreign", text: "another program answers" };
export const CERTIFICATE_REJECTED: ConnectionFailure = {
  type: "certificate",
  text: "it rejects our certificate",
};

const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };
const NO_ROUTE: ConnectionFailure = { type: "timeout", text: "no route to host" };
const UNKNOWN_HOST: ConnectionFailure = { type: "error", text: "unknown host" };

const BY_CODE: Readonly<Record<string, ConnectionFailure>> = {
  ECONNREFUSED: REFUSED,
  ENOENT: REFUSED,
  ETIMEDOUT: TIMED_OUT,
  EHOSTUNREACH: NO_ROUTE,
  ENETUNREACH: NO_ROUTE,
  ENOTFOUND: UNKNOWN_HOST,
  EAI_AGAIN: UNKNOWN_HOST,
  ECONNRESET: CLOSED,
  EPIPE: CLOSED,
  ERR_SSL_WRONG_VERSION_NUMBER: OTHER_PROGRAM,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: OTHER_PROGRAM,
};

/** Descriptions of the TLS alerts that the other side may send, by number (RFC 8446 §6). */
const ALERT_TEXTS: Readonly<Record<string, string>> = {
  40: "it rejects our certificate or our cipher suites",
  45: "it rejects our certificate as expired or not yet valid",
  48: "it does not trust the CA of our certificate",
  70: "it rejects our TLS version",
  116: "it requires a certificate from its own CA",
};

/** Classifies an error from a socket or an HTTP request. */
export function toConnectionFailure(error: unknown): ConnectionFailure {
  const [, alert] = /SSL alert number (\d+)/.exec(getErrorMessage(error)) ?? [];
  if (alert !== undefined)
    return { type: "certificate", text: ALERT_TEXTS[alert] ?? CERTIFICATE_REJECTED.text };
  const code = getErrorCode(error);
  // These are the errors of Node's HTTP parser.
  if (code.startsWith("HPE_")) return OTHER_PROGRAM;
  return BY_CODE[code] ?? { type: "error", text: getErrorMessage(error) || code };
}

/**
 * Describes why we reject the server's certificate.
 * @param reason OpenSSL's error code, or the message of one of our own checks.
 */
export function toCertificateFailure(reason: string): ConnectionFailure {
  const type = "certificate";
  if (reason === "CERT_HAS_EXPIRED") return { type, text: "its certificate has expired" };
  if (reason === "CERT_NOT_YET_VALID") return { type, text: "its certificate is not valid yet" };
  if (isUnknownAuthority(reason))
    return { type, text: "its certificate comes from a CA that we do not trust" };
  return { type, text: `we reject its certificate (${reason})` };
}
