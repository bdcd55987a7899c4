/**
 * The buffering layer of the HTTP/1.1 client: whole responses, limited in time and size. `requestMember` goes directly to
 * a member. `HttpClient` is for URLs that a user gives, and adds redirects, proxies and errors with advice.
 */

import { readFileSync } from "node:fs";
import type { IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { readBody } from "#lib/bytes/body-buffer.ts";
import {
  EnvironmentError,
  formatProblem,
  getErrorCode,
  getErrorMessage,
  isError,
  type Problem,
  toProblem,
} from "#lib/errors.ts";
import { getSettingName } from "#lib/flags/setting-name.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import type { TlsFiles } from "../pki/tls.ts";
import { chooseTrust } from "../pki/trust.ts";
import { chooseProxy, describeRoute, type Environment } from "./choose-proxy.ts";
import { describeNetworkFailure } from "./describe-network-failure.ts";
import { buildBasicAuthHeader, type DialOptions } from "./dial.ts";
import { type DialTarget, parseDialTarget, toDialTarget } from "./dial-target.ts";
import { HandshakeAllowance } from "./handshake-allowance.ts";
import { type ConnectionPool, finishRequest, startRequest, toPlainBytes } from "./http-request.ts";
import { routeRequest } from "./route-request.ts";
import { ZonedUrl } from "./zoned-url.ts";

interface RequestContent {
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Uint8Array | string | undefined;
}

export interface MemberRequest extends RequestContent {
  readonly path: string;
  /** The limit for the response's body. The default is 4 MiB. */
  readonly responseBytesMax?: number;
}

export interface MemberRequestOptions extends DialOptions {
  /** The limit for each step: connecting, the TLS handshake, and the request with its whole response. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  readonly pool?: ConnectionPool;
}

export interface HttpRequest extends RequestContent {
  /** The limit for each step: connecting, the TLS handshake, and the whole response. Without it, only `signal` ends the wait. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal;
  /** `manual` returns a redirect instead of following it, like the same option of `fetch`. */
  readonly redirect?: "manual";
}

export interface HttpClientOptions extends DialOptions {
  /** Returns the HTTP proxy for a target, or undefined to connect directly. */
  readonly proxyFor?: (target: DialTarget) => URL | undefined;
}

export interface RouteOptions {
  /** A proxy for all requests, which wins over the environment. */
  readonly proxy?: URL | undefined;
  /** The environment from which the proxy variables are read. The default is `process.env`. */
  readonly environment?: Environment | undefined;
  readonly serverName?: string | undefined;
}

interface Attempt extends DialOptions {
  readonly signal: AbortSignal;
  /** Called before each request, with undefined for a direct one. */
  readonly onRoute: (proxy: URL | undefined) => void;
}

export interface HttpResponse {
  readonly status: number;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly bytes: Uint8Array;
  /** `bytes` decoded as UTF-8. */
  readonly body: string;
}

/** No complete response arrived. `reason` is the message without the URL, such as "connection refused". */
export class UnreachableError extends EnvironmentError {
  readonly reason: string;
  /** The time limit was reached. The connection itself may have been healthy. */
  readonly timedOut: boolean;

  constructor(
    url: URL,
    { problem, advice }: Problem,
    timedOut: boolean,
    { proxy, ...options }: ErrorOptions & { readonly proxy?: URL | undefined } = {},
  ) {
    const route = describeRoute(proxy);
    super("unreachable", `cannot reach ${url.origin}${route}: ${problem}`, { ...options, advice });
    this.reason = formatProblem({ problem: problem + route, advice });
    this.timedOut = timedOut;
  }
}

/** A request to a member has failed. `reason` is the message without the URL. */
export class PeerUnreachableError extends EnvironmentError {
  readonly reason: string;

  constructor(url: string, reason: string, options?: ErrorOptions) {
    super("peer_unreachable", `cannot request ${url}: ${reason}`, options);
    this.reason = reason;
  }
}

/** A longer response fails. This is enough for a list of thousands of members. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const DIAL_TIMEOUT_MS = 5000;
const REDIRECTS_MAX = 10;
const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);

/**
 * Sends one request directly to a member, and reads the whole response. Redirects are not followed.
 * @param url A peer or client URL.
 * @throws EnvironmentError peer_unreachable
 */
export async function requestMember(
  url: string,
  request: MemberRequest,
  options: MemberRequestOptions,
): Promise<HttpResponse> {
  const { method, path } = request;
  const { tls, dialTimeoutMs, allowance, pool, signal } = options;
  const timeoutMs = allowance?.extend(options.timeoutMs) ?? options.timeoutMs;
  const createUnreachableError = (reason: string, cause?: unknown): EnvironmentError =>
    new PeerUnreachableError(url + path, reason, { cause });
  const target = parseDialTarget(url);
  if (target === undefined) throw createUnreachableError("expected a peer URL such as http://10.0.1.10:2380");
  if (signal?.aborted === true) throw createUnreachableError(CANCELED);
  const outgoing = startRequest({
    target,
    path,
    method,
    headers: buildHeaders(request),
    tls,
    dialTimeoutMs,
    allowance,
    onProgress: () => timer.refresh(),
    pool,
  });
  let timeout: Error | undefined;
  const timer = new IoTimeout(timeoutMs, () => {
    timeout = new Error(`no answer within ${timeoutMs / 1000} s`);
    outgoing.destroy(timeout);
  });
  const cancel = (): void => void outgoing.destroy(new Error(CANCELED));
  signal?.addEventListener("abort", cancel);
  try {
    const response = await finishRequest(outgoing, request.body);
    return toHttpResponse(response, await readBody(response, request.responseBytesMax ?? RESPONSE_BYTES_MAX));
  } catch (error) {
    outgoing.destroy();
    // The member may have closed the pooled connection while it was idle. In that case, a GET is sent again.
    const isStale = outgoing.reusedSocket && method === "GET" && getErrorCode(error) === "ECONNRESET";
    if (!isStale || timeout !== undefined)
      throw createUnreachableError(describeNetworkFailure(timeout ?? error), error);
  } finally {
    timer.clear();
    signal?.removeEventListener("abort", cancel);
  }
  return requestMember(url, request, options);
}

/**
 * An HTTP client for URLs that a user supplies. It has no connection pool, because the server could close an idle
 * connection just as a registration is sent over it.
 */
export class HttpClient {
  readonly #options: HttpClientOptions;
  readonly #allowance = new HandshakeAllowance();

  constructor(options: HttpClientOptions) {
    this.#options = options;
  }

  /** Creates a client with the certificates in the given PEM files. @throws EnvironmentError file_unreadable */
  static fromFiles(
    { caFile, certFile, keyFile }: TlsFiles,
    { proxy, environment, serverName }: RouteOptions = {},
  ): HttpClient {
    const ca = readPem(caFile);
    const tls = {
      cert: readPem(certFile),
      key: readPem(keyFile),
      ...(serverName !== undefined && { servername: serverName }),
    };
    return new HttpClient({
      tls: () => ({ ...tls, ...chooseTrust(ca) }),
      proxyFor: (target) => proxy ?? chooseProxy(target, environment),
      dialTimeoutMs: DIAL_TIMEOUT_MS,
    });
  }

  /** Sends a request and reads the whole response. @throws UnreachableError, or the abort reason of `signal`. */
  async request(url: URL, request: HttpRequest): Promise<HttpResponse> {
    const { signal } = request;
    const timeoutMs = request.timeoutMs && this.#allowance.extend(request.timeoutMs);
    const timeout = new AbortController();
    const timer =
      timeoutMs === undefined
        ? undefined
        : new IoTimeout(timeoutMs, () => timeout.abort(`no answer within ${timeoutMs / 1000}s`));
    const either = signal === undefined ? timeout.signal : AbortSignal.any([timeout.signal, signal]);
    let proxy: URL | undefined;
    const attempt: Attempt = {
      signal: either,
      allowance: this.#allowance,
      onProgress: () => timer?.refresh(),
      onRoute: (chosen) => {
        proxy = chosen;
      },
    };
    try {
      const response = await (request.redirect === "manual"
        ? this.#send(url, request, attempt)
        : this.#followRedirects(url, request, attempt));
      return toHttpResponse(response, await readBody(response, RESPONSE_BYTES_MAX));
    } catch (cause) {
      signal?.throwIfAborted();
      const timedOut = timeout.signal.aborted;
      let reason = timedOut ? { problem: String(timeout.signal.reason) } : explainNetworkFailure(cause);
      // With TLS 1.3, a server rejects a client after the handshake, often without an alert.
      if (reason === CLOSED && url.protocol === "https:" && this.#options.tls?.().cert === undefined)
        reason = suggestClientCertificate();
      if (proxy !== undefined && (timedOut || isProxyFailure(cause)))
        reason = { ...reason, advice: "check the proxy, or see `quorate docs reference/outgoing-requests`" };
      throw new UnreachableError(url, reason, timedOut, { cause, proxy });
    } finally {
      timer?.clear();
    }
  }

  /** Follows redirects, and returns the first response that is not one, or the redirect that exceeds the limit. */
  async #followRedirects(first: URL, original: RequestContent, attempt: Attempt): Promise<IncomingMessage> {
    const seen = new Set([first.href]);
    let url = first;
    let request = original;
    for (;;) {
      const response = await this.#send(url, request, attempt);
      const { statusCode } = response;
      const { location } = response.headers;
      if (!REDIRECTS.has(statusCode) || location === undefined || seen.size > REDIRECTS_MAX) return response;
      response.destroy();
      const next = ZonedUrl.canParse(location, url.href) ? new ZonedUrl(location, url) : null;
      if (next === null || !/^https?:$/.test(next.protocol) || seen.has(next.href))
        throw new Error(BAD_REDIRECT);
      // RFC 9110 §15.4: credentials stay with their origin, and only 307 and 308 repeat a POST.
      if (next.origin !== url.origin) request = withoutHeader(request, "authorization");
      if (statusCode === 303 || (request.method === "POST" && (statusCode === 301 || statusCode === 302)))
        request = { ...withoutHeader(request, "content-type"), method: "GET", body: undefined };
      url = next;
      seen.add(url.href);
    }
  }

  async #send(url: URL, request: RequestContent, attempt: Attempt): Promise<IncomingMessage> {
    const target = toDialTarget(url);
    const proxy = this.#options.proxyFor?.(target);
    attempt.onRoute(proxy);
    const route = routeRequest(url, { ...this.#options, ...attempt, proxy });
    const outgoing = startRequest({
      target,
      method: request.method,
      path: route.pathPrefix + url.pathname + url.search,
      headers: {
        Host: url.host,
        ...buildBasicAuthHeader("Authorization", url),
        ...buildHeaders(request),
        ...route.headers,
      },
      socket: await route.connect(),
      signal: attempt.signal,
    });
    return finishRequest(outgoing, request.body);
  }
}

/** Node omits Content-Length from a GET, but etcd's hash request is a GET with a body. */
function buildHeaders({ headers = {}, body }: RequestContent): OutgoingHttpHeaders {
  return body === undefined ? headers : { ...headers, "Content-Length": Buffer.byteLength(body) };
}

function withoutHeader(request: RequestContent, name: string): RequestContent {
  const kept = Object.entries(request.headers ?? {}).filter(([key]) => key.toLowerCase() !== name);
  return { ...request, headers: Object.fromEntries(kept) };
}

function toHttpResponse({ statusCode = 0, headers }: IncomingMessage, bytes: Buffer): HttpResponse {
  // Only Set-Cookie is an array, and no caller reads it.
  return {
    status: statusCode,
    headers: headers as HttpResponse["headers"],
    bytes: toPlainBytes(bytes),
    body: bytes.toString(),
  };
}

function readPem(file: string): Buffer | undefined {
  try {
    return file === "" ? undefined : readFileSync(file);
  } catch (error) {
    const reason = getErrorMessage(error);
    throw new EnvironmentError("file_unreadable", `cannot read ${file}: ${reason}`, { cause: error });
  }
}

const CLOSED: Problem = { problem: "the connection closed before the response was complete" };
const CANCELED = "the request was canceled";
const BAD_REDIRECT = "it redirects in a loop or to a non-HTTP URL";
const suggestClientCertificate = (): Problem => ({
  ...CLOSED,
  advice: `it may require a client certificate (${getSettingName("--discovery-cert, --discovery-key", "tls.certFile, tls.keyFile")})`,
});
const describeCaFileSetting = (): string =>
  `CA certificate with ${getSettingName("--discovery-cacert", "tls.caFile")}`;
const describeUnknownAuthority = (): Problem => ({
  problem: "its certificate is signed by an unknown authority",
  advice: `pass the ${describeCaFileSetting()}`,
});

const getProblemsByCode = (): Readonly<Record<string, Problem>> => ({
  ECONNREFUSED: { problem: "connection refused", advice: "is the service running there?" },
  ECONNRESET: { problem: "the connection was reset" },
  EPIPE: { problem: "the connection was closed" },
  EHOSTUNREACH: { problem: "no route to the host" },
  ENETUNREACH: { problem: "the network is unreachable" },
  ETIMEDOUT: { problem: "the connection timed out" },
  ENOTFOUND: { problem: "no such host" },
  EAI_AGAIN: { problem: "the name server does not answer" },
  DEPTH_ZERO_SELF_SIGNED_CERT: {
    problem: "its certificate is self-signed",
    advice: `pass its ${describeCaFileSetting()}`,
  },
  SELF_SIGNED_CERT_IN_CHAIN: describeUnknownAuthority(),
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: describeUnknownAuthority(),
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: describeUnknownAuthority(),
  CERT_HAS_EXPIRED: { problem: "its certificate has expired" },
  ERR_TLS_CERT_ALTNAME_INVALID: { problem: "its certificate is for another name" },
  ERR_SSL_WRONG_VERSION_NUMBER: {
    problem: "it does not use TLS on that port",
    advice: "try http://, or quorate+http:// in a join URL",
  },
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: suggestClientCertificate(),
});

/**
 * Whether the proxy may be to blame for a failed request through it. That is true of every error except TLS errors,
 * because TLS runs end to end between us and the server.
 */
function isProxyFailure(error: unknown): boolean {
  return !/CERT|SIGNATURE|^ERR_SSL/.test(getErrorCode(error));
}

/** Describes a network failure for the user. The advice assumes that the server is a discovery service. */
export function explainNetworkFailure(error: unknown): Problem {
  // A name with several addresses fails once for each.
  const found: unknown =
    isError(error) && error.name === "AggregateError" ? (error as AggregateError).errors.at(-1) : error;
  const code = getErrorCode(found);
  if (code === "") return toProblem(found);
  // Node also uses this code, without a system call, for a connection that closed early.
  if (code === "ECONNRESET" && !(isError(found) && "syscall" in found)) return CLOSED;
  return getProblemsByCode()[code] ?? toProblem(found);
}
