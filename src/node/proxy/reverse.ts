/**
 * Forwards an HTTP/1.1 request to the first member that responds. Source: etcd `server/proxy/httpproxy/reverse.go`.
 *
 * Like etcd, we retry on the next member when a connection breaks, so a write may be applied twice.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "pino";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { formatProblem, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { formatHostHeader } from "#net/client/dial-target.ts";
import { finishRequest, type RequestOptions } from "#net/client/http-request.ts";
import { forgetHead } from "#net/server/held-request.ts";
import { parseTarget } from "../api/http/go-path.ts";
import { type ApiResponse, jsonResponse, messageError } from "../api/http/response.ts";
import { sendResponse } from "../api/http/send.ts";
import type { Endpoint } from "./endpoints.ts";
import type { ProxyMetrics } from "./metrics.ts";
import { filterRequestHeaders, filterResponseHeaders } from "./request-headers.ts";
import { type Connection, DisconnectedError, type ProxiedCluster, type Upstream } from "./upstream.ts";

/**
 * The size limit for a request body. It is well above etcd's default of 1.5 MiB (`--max-request-bytes`), which is a
 * third more through the JSON gateway.
 */
export const BODY_BYTES_MAX = 32 * 1024 * 1024;

const STALE_CODES = new Set(["ECONNRESET", "EPIPE"]);

export interface ReverseOptions {
  readonly cluster: ProxiedCluster;
  readonly upstream: Upstream;
  readonly metrics: ProxyMetrics;
  readonly logger: Logger;
}

/** @param extra Headers that the proxy adds to every response, as alternating names and values. */
export type Forward = (
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  extra: readonly string[],
) => Promise<void>;

interface Outbound extends Pick<RequestOptions, "method" | "path" | "headers"> {
  readonly signal: AbortSignal;
}

export function createForward({ cluster, upstream, metrics, logger }: ReverseOptions): Forward {
  const info = createThrottledLog((fields, msg) => logger.info(fields, msg));

  /**
   * Tries each endpoint in turn. Returns the first response, whatever its status, or undefined if all members fail or
   * the client disconnects.
   * @throws DisconnectedError for a request that may change something. Its member may wake up and carry it out, so
   * sending it to another one could repeat it at any later time.
   */
  const sendToAny = async (
    available: readonly Endpoint[],
    incoming: IncomingMessage,
    body: Buffer,
    signal: AbortSignal,
  ): Promise<IncomingMessage | undefined> => {
    const { method = "" } = incoming;
    let candidates = available;
    const onFailure = (endpoint: Endpoint, error: unknown): void => {
      candidates = candidates.filter((each) => each !== endpoint);
      metrics.countDropped(method, "failed_sending_request");
      info({ url: endpoint.url.text, error }, "failed to direct request");
    };
    for (let mayReuse = true; !signal.aborted; mayReuse = false) {
      const [first] = candidates;
      const connection: (Pick<Connection, "endpoint"> & Partial<Connection>) | undefined =
        mayReuse && first?.isConfirmed === true && upstream.hasIdle(first.url)
          ? { endpoint: first }
          : await upstream.connect({ cluster, candidates, protocol: "http/1.1", onFailure });
      if (connection === undefined) break;
      const { endpoint, socket } = connection;
      const outbound = buildOutbound(incoming, formatHostHeader(endpoint.url), body, signal);
      const request = upstream.startRequest({ ...outbound, target: endpoint.url, socket });
      try {
        return await finishRequest(request, body.length === 0 ? undefined : body);
      } catch (error) {
        if (signal.aborted) break;
        if (error instanceof DisconnectedError && method !== "GET" && method !== "HEAD") throw error;
        // A member that has just closed an idle connection may still be healthy.
        if (request.reusedSocket && STALE_CODES.has(getErrorCode(error))) continue;
        endpoint.fail(error);
        onFailure(endpoint, error);
      }
    }
    return undefined;
  };

  return async (incoming, outgoing, extra) => {
    const { method = "" } = incoming;
    metrics.countReceived(method);
    const startedAt = performance.now();
    const body = await readRequestBody(incoming);
    if ("status" in body) {
      // Closing the connection avoids reading the rest of the body.
      outgoing.shouldKeepAlive = false;
      sendResponse(outgoing, body, extra);
      return;
    }
    const available = cluster.endpoints.available();
    const remote = formatRemoteAddress(incoming.socket);
    const signal = createDisconnectSignal(outgoing);
    let response: IncomingMessage | undefined;
    try {
      response = await sendToAny(available, incoming, body, signal);
    } catch (error) {
      if (!(error instanceof DisconnectedError)) throw error;
      metrics.countDropped(method, "failed_getting_response");
      sendResponse(outgoing, proxyError(502, `${error.message}; the request may still take effect`), extra);
      return;
    }
    if (response !== undefined) {
      metrics.recordHandled(method, response.statusCode ?? 0, (performance.now() - startedAt) / 1000);
      forgetHead(incoming);
      // This function must return now, or it would keep the body for as long as a watch lasts.
      return relayResponse(response, outgoing, extra);
    }
    if (signal.aborted) {
      info({ "remote-addr": remote }, "client closed request prematurely");
    } else {
      const isEmpty = available.length === 0;
      // etcd's proxy has the same two messages, but gives no reason.
      const summary = isEmpty
        ? "zero endpoints currently available"
        : `unable to get response from ${available.length} endpoint(s)`;
      metrics.countDropped(method, isEmpty ? "zero_endpoints" : "failed_getting_response");
      info({}, summary);
      const reason = `${summary}: ${formatProblem(cluster.explain())}`;
      const isHealthCheck = parseTarget(incoming.url ?? "")?.path === "/health";
      const refusal = isHealthCheck
        ? jsonResponse(503, JSON.stringify({ health: "false", reason }))
        : proxyError(isEmpty ? 503 : 502, reason);
      sendResponse(outgoing, refusal, extra);
    }
  };
}

/** This is a separate function, because its listener would otherwise keep the request's body until the response ends. */
function createDisconnectSignal(outgoing: ServerResponse): AbortSignal {
  const disconnect = new AbortController();
  outgoing.once("close", () => {
    if (!outgoing.writableFinished) disconnect.abort();
  });
  return disconnect.signal;
}

function proxyError(status: number, message: string): ApiResponse {
  return messageError(status, `httpproxy: ${message}`);
}

/**
 * Reads the whole body, because it may have to be sent again to another member. The memory budget limits the total
 * size of all bodies.
 * @returns The body, or an error response if it is too long or cannot be read.
 */
async function readRequestBody(incoming: IncomingMessage): Promise<Buffer | ApiResponse> {
  const body = new BodyBuffer();
  try {
    // Do not destroy the request if its body is too long, because the client must still get a response.
    for await (const chunk of incoming.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      body.push(chunk);
      if (body.length > BODY_BYTES_MAX)
        return proxyError(413, `the request body is longer than ${BODY_BYTES_MAX} bytes`);
    }
    return body.take();
  } catch (error) {
    return proxyError(500, `failed to read request body: ${getErrorMessage(error)}`);
  }
}

function buildOutbound(
  incoming: IncomingMessage,
  endpointHost: string,
  body: Buffer,
  signal: AbortSignal,
): Outbound {
  const { method = "", url = "", rawHeaders, headers } = incoming;
  const target = parseTarget(url);
  const isAbsolute = target?.host !== undefined;
  const hasBody = headers["content-length"] !== undefined || headers["transfer-encoding"] !== undefined;
  const passed = filterRequestHeaders({
    rawHeaders: isAbsolute ? ["Host", target.host ?? "", ...rawHeaders] : rawHeaders,
    clientAddress: incoming.socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/i, ""),
    endpointHost,
    bodyBytes: hasBody ? body.length : undefined,
  });
  return {
    method,
    path: isAbsolute ? stripOrigin(url) : url,
    headers: passed,
    signal,
  };
}

/** Strips the scheme and host from `http://HOST/path?query`. */
function stripOrigin(url: string): string {
  const rest = url.replace(/^[^:]+:\/\/[^/?]*/, "");
  return rest.startsWith("/") ? rest : `/${rest}`;
}

/** Sends the headers at once and streams the body. Resolves even if the transfer fails. */
async function relayResponse(
  response: IncomingMessage,
  outgoing: ServerResponse,
  extra: readonly string[],
): Promise<void> {
  const headers = [...extra, ...filterResponseHeaders(response.rawHeaders)];
  outgoing.sendDate = response.headers.date === undefined;
  // Go sends `Connection: keep-alive` only to HTTP/1.0 clients.
  if (outgoing.shouldKeepAlive && outgoing.req.httpVersionMinor === 1) outgoing.removeHeader("Connection");
  try {
    outgoing.writeHead(response.statusCode ?? 0, response.statusMessage ?? "", headers);
  } catch {
    // Node parses some headers that it then considers invalid to send.
    response.destroy();
    outgoing.destroy();
    return;
  }
  outgoing.flushHeaders();
  await new Promise<void>((resolve) => {
    response.once("close", resolve);
    // A truncated response must not look complete, so the client's connection is also destroyed.
    response.once("error", () => outgoing.destroy());
    outgoing.once("close", () => response.destroy());
    response.pipe(outgoing);
  });
}
