/**
 * Requests to a discovery service or an ACME CA, sent with undici: whole responses, limited in time and size, with
 * redirects, proxies and errors with advice. undici is large, so import this file only where such a request is made.
 */

import type { OutgoingHttpHeaders } from "node:http";
import { callbackify } from "node:util";
import { Agent, type Dispatcher, interceptors } from "undici";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { readPemFile } from "../pki/pem-file.ts";
import type { TlsFiles } from "../pki/tls.ts";
import { chooseTrust } from "../pki/trust.ts";
import { chooseProxy, type Environment } from "./choose-proxy.ts";
import { buildBasicAuthHeader, type DialOptions } from "./dial.ts";
import { type DialTarget, toDialTarget } from "./dial-target.ts";
import { HandshakeAllowance } from "./handshake-allowance.ts";
import { type HttpResponse, RESPONSE_BYTES_MAX, type RequestContent } from "./http-client.ts";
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
const BAD_REDIRECT = "it redirects in a loop or to a non-HTTP URL";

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
    const ca = readPemFile(caFile);
    const tls = {
      cert: readPemFile(certFile),
      key: readPemFile(keyFile),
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
      // undici's error for a bad Location does not mention the redirect.
      if (reason.problem.startsWith("Invalid URL")) reason = { problem: BAD_REDIRECT };
      else if (isParserFailure(cause)) reason = { problem: "it sent an invalid HTTP response" };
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

/** @param findRoute Called for the URL, and for each URL that it redirects to. */
async function send(
  url: URL,
  request: HttpRequest & { readonly signal: AbortSignal },
  findRoute: (hop: URL) => Route,
): Promise<HttpResponse> {
  const { method, signal } = request;
  const seen = new Set<string>();
  let route: Route;
  const addRoute: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
    const hop = new ZonedUrl(String(options.origin) + options.path, url);
    if (seen.has(hop.href)) throw new Error(BAD_REDIRECT);
    seen.add(hop.href);
    route = findRoute(hop);
    const headers = [...(options.headers as string[]), ...Object.entries(route.headers).flat()];
    return dispatch({ ...options, path: route.pathPrefix + options.path, headers }, handler);
  };
  // undici reports errors with `queueMicrotask`, which Jest's fake timers stop. So we take two of them at their source.
  let fail: (error: unknown) => void;
  const failure = new Promise<never>((_resolve, reject) => (fail = reject));
  failure.catch(() => undefined);
  const agent = new Agent({
    connect: (_options, done) =>
      callbackify(route.connect)((error, socket) => {
        if (error !== null) {
          fail(error);
          return done(error, null);
        }
        // undici only listens for errors once its parser is compiled, and an error before that would end the process.
        socket.on("error", () => undefined);
        return done(null, socket);
      }),
    // These two only limit silence, so a server could keep us waiting with a trickle. `signal` has the deadline.
    headersTimeout: 0,
    bodyTimeout: 0,
    pipelining: 0,
  });
  const maxRedirections = request.redirect === "manual" ? 0 : REDIRECTS_MAX;
  // undici's own `signal` option has no effect until the request is being sent.
  const stop = (): void => {
    fail(signal.reason);
    void agent.destroy();
  };
  signal.throwIfAborted();
  signal.addEventListener("abort", stop);
  try {
    const responding = agent
      .compose(addRoute, dropInterimResponses, interceptors.redirect({ maxRedirections }))
      .request({
        origin: url.origin,
        path: url.pathname + url.search,
        method,
        headers: Object.entries(
          normalizeHeaders({ ...buildBasicAuthHeader("authorization", url), ...request.headers }),
        ).flat(),
        body: request.body ?? null,
      });
    const response = await Promise.race([responding, failure]);
    const bytes = await Promise.race([readBody(response.body, RESPONSE_BYTES_MAX), failure]);
    return {
      status: response.statusCode,
      headers: normalizeHeaders(response.headers),
      bytes: new Uint8Array(bytes),
      body: bytes.toString(),
    };
  } finally {
    signal.removeEventListener("abort", stop);
    stop();
  }
}

/** The redirect interceptor remembers every response, so an endless series of `103 Early Hints` would fill the memory. */
const dropInterimResponses: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
  const onHeaders = handler.onHeaders?.bind(handler);
  handler.onHeaders = (status, ...rest) => status < 200 || (onHeaders?.(status, ...rest) ?? true);
  return dispatch(options, handler);
};

/** undici rejects an unrequested `100 Continue`, a status below 100 and a header called `constructor` with obscure errors. */
function isParserFailure(error: unknown): boolean {
  const code = getErrorCode(error);
  if (code === "UND_ERR_SOCKET") return getErrorMessage(error) === "bad response";
  return code === "ERR_ASSERTION" || (error instanceof TypeError && code === "");
}

/** Puts the names in lower case, and joins the values of a repeated header with commas. */
function normalizeHeaders(headers: OutgoingHttpHeaders): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name.toLowerCase(), String(value)]),
  );
}
