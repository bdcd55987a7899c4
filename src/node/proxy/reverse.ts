/**
 * Forwards an HTTP/1.1 request to the first member that responds. Source: etcd `server/proxy/httpproxy/reverse.go`.
 *
 * When a connection breaks, etcd sends the request to the next member, so a write may be applied twice. We only repeat
 * reads.
 */

import type { ClientRequest, IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "pino";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { formatProblem, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { READ_AHEAD_BYTES } from "#lib/limits/memory-budget.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { formatHostHeader } from "#net/client/dial-target.ts";
import { finishRequest, type RequestOptions, waitForResponse } from "#net/client/http-request.ts";
import { forgetHead } from "#net/server/held-request.ts";
import { listCheckedHeaders } from "../api/http/browser-policy.ts";
import { parseTarget } from "../api/http/go-path.ts";
import { type ApiResponse, jsonResponse, messageError } from "../api/http/response.ts";
import { sendResponse } from "../api/http/send.ts";
import type { Endpoint } from "./endpoints.ts";
import type { ProxyMetrics } from "./metrics.ts";
import { filterRequestHeaders, filterResponseHeaders } from "./request-headers.ts";
import type { Connection, ProxiedCluster, Upstream } from "./upstream.ts";

/**
 * A body up to this size is read before a member is chosen, so that it goes out in one write. The rest of a longer one is
 * streamed, so that it takes no memory while a member hangs. Only the member limits its size.
 */
const BUFFERED_BYTES_MAX = 64 * 1024;
/** The memory of a streamed body that is stuck: the message and its socket both read ahead. */
const STREAMED_BYTES_MAX = 2 * READ_AHEAD_BYTES;

const STALE_CODES = new Set(["ECONNRESET", "EPIPE"]);
const REPEATABLE_METHODS = new Set(["GET", "HEAD"]);

interface RequestBody {
  readonly start: Buffer;
  /** If not, the rest is still in the client's request. */
  readonly isComplete: boolean;
}

const NO_BODY: RequestBody = { start: Buffer.alloc(0), isComplete: true };

/** A connection has broken after a write was sent. The member may have applied the write, or may still do so. */
class UnknownOutcomeError extends Error {}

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

type Outbound = Pick<RequestOptions, "method" | "path" | "headers">;

export function createForward({ cluster, upstream, metrics, logger }: ReverseOptions): Forward {
  const info = createThrottledLog((fields, msg) => logger.info(fields, msg));

  /**
   * Tries each endpoint in turn. Returns the first response, whatever its status, or undefined if all members fail or
   * the client disconnects.
   * @throws UnknownOutcomeError
   */
  const sendToAny = async (
    available: readonly Endpoint[],
    incoming: IncomingMessage,
    body: RequestBody,
    outgoing: ServerResponse,
  ): Promise<IncomingMessage | undefined> => {
    const { method = "" } = incoming;
    const candidates = new Set(available);
    const onFailure = (endpoint: Endpoint, error: unknown): void => {
      candidates.delete(endpoint);
      metrics.countDropped(method, "failed_sending_request");
      info({ url: endpoint.url.text, error }, "failed to direct request");
    };
    for (let mayReuse = true; !outgoing.destroyed; mayReuse = false) {
      const findIdle = () => (mayReuse ? upstream.findIdle(cluster.endpoints, incoming.socket) : undefined);
      const connection: (Pick<Connection, "endpoint"> & Partial<Connection>) | undefined =
        findIdle() ??
        (await upstream.connect({ cluster, candidates, protocol: "http/1.1", onFailure })) ??
        findIdle();
      if (connection === undefined) break;
      const { endpoint, socket } = connection;
      cluster.endpoints.assign(incoming.socket);
      const outbound = buildOutbound(incoming, formatHostHeader(endpoint.url), body);
      const request = upstream.startRequest({ ...outbound, target: endpoint.url, socket });
      // An AbortSignal would do the same, but is expensive to create for every request.
      const cancel = (): void => void request.destroy();
      if (outgoing.destroyed) cancel();
      outgoing.on("close", cancel);
      try {
        return await sendBody(request, body, incoming);
      } catch (error) {
        if (outgoing.destroyed) break;
        // Two failures do not count against the member. It may have closed an idle connection just as we reused it. Or a
        // streamed body may have broken off, which a client can cause on purpose to get a healthy member marked unavailable.
        const isStale = request.reusedSocket && STALE_CODES.has(getErrorCode(error));
        if (isStale || body.isComplete) upstream.closeIdle(endpoint.url);
        if (!isStale && body.isComplete) {
          endpoint.fail(error);
          onFailure(endpoint, error);
        }
        // A member that has rejected the handshake has not read the request.
        if (body.isComplete && !request.reusedSocket && endpoint.findTlsProblem(error) !== undefined)
          continue;
        if (!REPEATABLE_METHODS.has(method) || !body.isComplete)
          throw new UnknownOutcomeError(`no response from ${endpoint.url.text}: ${getErrorMessage(error)}`);
      } finally {
        outgoing.off("close", cancel);
      }
    }
    return undefined;
  };

  return async (incoming, outgoing, extra) => {
    const { method = "" } = incoming;
    metrics.countReceived(method);
    const startedAt = performance.now();
    const body = hasBody(incoming) ? await readRequestBody(incoming) : NO_BODY;
    if ("status" in body) {
      // Closing the connection avoids reading the rest of the body.
      outgoing.shouldKeepAlive = false;
      sendResponse(outgoing, body, extra);
      return;
    }
    const available = cluster.endpoints.available(incoming.socket);
    const remote = formatRemoteAddress(incoming.socket);
    if (!body.isComplete) prepareStreaming(incoming, outgoing);
    let response: IncomingMessage | undefined;
    try {
      response = await sendToAny(available, incoming, body, outgoing);
    } catch (error) {
      if (!(error instanceof UnknownOutcomeError)) throw error;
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
    if (outgoing.destroyed) {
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

/** Charges a streamed body for the buffers that it may fill. */
function prepareStreaming(incoming: IncomingMessage, outgoing: ServerResponse): void {
  // Discard what no member has read, so that the client can finish its request and read the response.
  outgoing.once("finish", () => incoming.unpipe().resume());
  const meter = Http1Meter.find(incoming.socket);
  if (meter === undefined) return;
  const heldBytes = Math.min(Number(incoming.headers["content-length"] ?? Infinity), STREAMED_BYTES_MAX);
  meter.heldBytes = () => heldBytes;
  meter.account.measure();
}

function proxyError(status: number, message: string): ApiResponse {
  return messageError(status, `httpproxy: ${message}`);
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers["content-length"] !== undefined || headers["transfer-encoding"] !== undefined;
}

/** Returns the beginning of the body, or an error response if it cannot be read. */
async function readRequestBody(incoming: IncomingMessage): Promise<RequestBody | ApiResponse> {
  const body = new BodyBuffer();
  try {
    for await (const chunk of incoming.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      body.push(chunk);
      if (body.length > BUFFERED_BYTES_MAX) return { start: body.take(), isComplete: false };
    }
    return { start: body.take(), isComplete: true };
  } catch (error) {
    return proxyError(500, `failed to read request body: ${getErrorMessage(error)}`);
  }
}

/** Resolves when the response's headers arrive. */
function sendBody(
  request: ClientRequest,
  body: RequestBody,
  rest: IncomingMessage,
): Promise<IncomingMessage> {
  if (body.isComplete) return finishRequest(request, body.start.length === 0 ? undefined : body.start);
  request.write(body.start);
  rest.pipe(request);
  const meter = Http1Meter.find(rest.socket);
  rest.on("data", () => meter?.markConsumed());
  // A member may respond before it has read the whole body. The connection is of no use after that.
  request.once("response", (response) =>
    response.once("end", () => {
      if (!request.writableEnded) request.destroy();
    }),
  );
  return waitForResponse(request);
}

function buildOutbound(incoming: IncomingMessage, endpointHost: string, body: RequestBody): Outbound {
  const { method = "", url = "", rawHeaders, headers } = incoming;
  const target = parseTarget(url);
  const isAbsolute = target?.host !== undefined;
  const bodyBytes = body.isComplete ? body.start.length : Number(headers["content-length"]) || "unknown";
  const passed = filterRequestHeaders({
    rawHeaders: isAbsolute ? ["Host", target.host ?? "", ...rawHeaders] : rawHeaders,
    clientAddress: incoming.socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/i, ""),
    endpointHost,
    bodyBytes: hasBody(incoming) ? bodyBytes : undefined,
    withheld: listCheckedHeaders(headers, target?.path ?? ""),
  });
  return {
    method,
    path: isAbsolute ? stripOrigin(url) : url,
    headers: passed,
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
  // Most responses arrive in one piece, and can leave in one write.
  if (response.complete) {
    outgoing.end(response.read(response.readableLength) ?? undefined);
    // The connection only returns to the pool once the response has emitted its end.
    response.resume();
    return;
  }
  outgoing.flushHeaders();
  const meter = Http1Meter.find(outgoing.req.socket);
  if (meter !== undefined) meter.heldBytes = () => (outgoing.writableNeedDrain ? STREAMED_BYTES_MAX : 0);
  await new Promise<void>((resolve) => {
    response.once("close", resolve);
    // A truncated response must not look complete, so the client's connection is also destroyed.
    response.once("error", () => outgoing.destroy());
    outgoing.once("close", () => response.destroy());
    response.pipe(outgoing);
  });
}
