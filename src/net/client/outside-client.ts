/**
 * Requests to a discovery service or an ACME CA: whole responses, limited in time and size, with redirects, proxies and
 * errors with advice.
 */

import type { SecureContext } from "node:tls";
import { getErrorCode } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { readPemFile } from "../pki/pem-file.ts";
import type { TlsFiles } from "../pki/tls.ts";
import { chooseTrust } from "../pki/trust.ts";
import { chooseProxy } from "./choose-proxy.ts";
import { buildBasicAuthHeader, type DialOptions } from "./dial.ts";
import { type DialTarget, toDialTarget } from "./dial-target.ts";
import { HandshakeAllowance } from "./handshake-allowance.ts";
import { buildHeaders, type HttpResponse, type RequestContent, readResponse } from "./http-client.ts";
import { type ConnectionPool, isStaleConnection, startRequest } from "./http-request.ts";
import { type Route, routeRequest } from "./route-request.ts";
import {
  CLOSED,
  explainNetworkFailure,
  isProxyFailure,
  suggestClientCertificate,
  UnreachableError,
} from "./unreachable-error.ts";
import { ZonedUrl } from "./zoned-url.ts";

export interface HttpRequest extends RequestContent {
  /** The limit for each step: connecting, the TLS handshake, and the whole response. Without it, only `signal` ends the wait. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal;
  /** `manual` returns a redirect instead of following it, like the same option of `fetch`. */
  readonly redirect?: "manual";
  /** Lets consecutive GET requests share a connection. A pool must only be used with one client. */
  readonly pool?: ConnectionPool;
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

const DIAL_TIMEOUT_MS = 5000;
/** One more redirect is returned to the caller. */
const REDIRECTS_MAX = 10;
const REDIRECTS = new Set([300, 301, 302, 303, 307, 308]);
const BAD_REDIRECT = "it redirects in a loop or to a non-HTTP URL";

/**
 * An HTTP client for URLs that a user supplies. A write always gets a new connection, because the server could close an
 * idle one just as a registration is sent over it.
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
    const ca = readPemFile(caFile);
    const tls = {
      cert: readPemFile(certFile),
      key: readPemFile(keyFile),
      ...(serverName !== undefined && { servername: serverName }),
    };
    // Parsing the system's CAs takes over 30 ms, which Node would otherwise repeat for each connection.
    let secureContext: SecureContext | undefined;
    return new HttpClient({
      tls: () => {
        secureContext ??= loadNodeTls().createSecureContext({ ...tls, ...chooseTrust(ca) });
        return { ...tls, secureContext };
      },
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
    const findRoute = (hop: URL): Route => {
      proxy = this.#options.proxyFor?.(toDialTarget(hop));
      const onProgress = (): void => timer?.refresh();
      return routeRequest(hop, {
        ...this.#options,
        proxy,
        signal: either,
        allowance: this.#allowance,
        onProgress,
      });
    };
    try {
      return await send(url, { ...request, signal: either }, findRoute);
    } catch (cause) {
      signal?.throwIfAborted();
      const timedOut = timeout.signal.aborted;
      let reason = timedOut ? { problem: String(timeout.signal.reason) } : explainNetworkFailure(cause);
      if (getErrorCode(cause).startsWith("HPE_")) reason = { problem: "it sent an invalid HTTP response" };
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
}

type SignalledRequest = HttpRequest & { readonly signal: AbortSignal };

/** @param findRoute Called for the URL, and for each URL that it redirects to. */
async function send(
  url: URL,
  first: SignalledRequest,
  findRoute: (hop: URL) => Route,
): Promise<HttpResponse> {
  let request: SignalledRequest = {
    ...first,
    headers: { ...buildBasicAuthHeader("authorization", url), ...first.headers },
  };
  let hop = url;
  const seen = new Set<string>();
  for (;;) {
    seen.add(hop.href);
    const response = await sendOnce(hop, request, findRoute(hop));
    const location = REDIRECTS.has(response.status) ? response.headers["location"] : undefined;
    if (!location || request.redirect === "manual" || seen.size > REDIRECTS_MAX) return response;
    const next = ZonedUrl.canParse(location, hop.href) ? new ZonedUrl(location, hop) : undefined;
    if (next === undefined || !/^https?:$/.test(next.protocol) || seen.has(next.href))
      throw new Error(BAD_REDIRECT);
    if (next.origin !== hop.origin) request = dropHeaders(request, /^(?:authorization|cookie|host)$/i);
    if (response.status === 303)
      request = { ...dropHeaders(request, /^content-/i), method: "GET", body: undefined };
    hop = next;
  }
}

function dropHeaders(request: SignalledRequest, names: RegExp): SignalledRequest {
  const kept = Object.entries(request.headers ?? {}).filter(([name]) => !names.test(name));
  return { ...request, headers: Object.fromEntries(kept) };
}

async function sendOnce(url: URL, request: SignalledRequest, route: Route): Promise<HttpResponse> {
  const { method, body, signal } = request;
  signal.throwIfAborted();
  const target = toDialTarget(url);
  const pool = method === "GET" && route.direct !== undefined ? request.pool : undefined;
  const outgoing = startRequest({
    // The pool connects by itself if it finds that its idle connection has been closed.
    ...route.direct,
    target,
    pool,
    socket: pool?.hasIdle(target) ? undefined : await route.connect(),
    method,
    path: route.pathPrefix + url.pathname + url.search,
    headers: { Host: url.host, ...buildHeaders(request), ...route.headers },
    signal,
  });
  try {
    return await readResponse(outgoing, body);
  } catch (error) {
    if (!isStaleConnection(outgoing, error)) throw error;
  } finally {
    outgoing.destroy();
  }
  return sendOnce(url, request, route);
}
