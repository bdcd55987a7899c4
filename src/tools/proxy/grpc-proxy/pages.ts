/**
 * The HTTP endpoints of a gRPC proxy: health and metrics of the cluster and of the proxy. Source: etcd
 * `server/proxy/grpcproxy/health.go`, `metrics.go`, `server/etcdserver/api/etcdhttp/health.go`.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Registry } from "#lib/prom-client.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { grpcTarget } from "#wire/client/grpc-target.ts";
import { finishRequest, startRequest } from "#wire/client/http-request.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { failRequest } from "#wire/server/fail-request.ts";

export interface PagesOptions {
  readonly upstream: GrpcClient;
  /** A client of this proxy, or undefined without `--advertise-client-url`. */
  readonly selfClient: GrpcClient | undefined;
  /** TLS for connections to the cluster. */
  readonly tls: ClientTls;
  readonly isSecure: boolean;
  readonly registry: Registry;
  readonly logger: Logger;
}

type Page = (outgoing: ServerResponse) => Promise<void>;

const CHECK_MS = 1000;
const WATCH_CHECK_MS = 3000;
const METRICS_MS = 10_000;
const CHECKED_KEY = utf8Encode("a");

export function createPages(
  options: PagesOptions,
): (incoming: IncomingMessage, outgoing: ServerResponse) => void {
  const { upstream, selfClient, registry, logger } = options;
  const health =
    (check: () => Promise<string>): Page =>
    async (outgoing) => {
      const reason = await check();
      const body = JSON.stringify({ health: String(reason === ""), reason });
      if (reason === "") {
        outgoing.writeHead(200, { "Content-Type": "text/plain; charset=utf-8" }).end(body);
        return;
      }
      logger.warn("/health error", { output: body, "status-code": 503 });
      plain(outgoing, 503, body);
    };
  const pages = new Map<string, Page>([
    ["/health", health(() => checkReads(upstream))],
    ["/proxy/health", health(() => checkProxy(selfClient))],
    ["/metrics", (outgoing) => memberMetrics(options, outgoing)],
    [
      "/proxy/metrics",
      async (outgoing) => {
        const body = await registry.metrics();
        outgoing.writeHead(200, { "Content-Type": registry.contentType }).end(body);
      },
    ],
  ]);
  return (incoming, outgoing) => {
    const path = (incoming.url ?? "/").split("?", 1)[0] ?? "/";
    const page = pages.get(path);
    incoming.resume();
    if (page === undefined) plain(outgoing, 404, "404 page not found");
    else if (path.endsWith("/health") && incoming.method !== "GET") {
      outgoing.setHeader("Allow", "GET");
      plain(outgoing, 405, "Method Not Allowed");
    } else page(outgoing).catch((error: unknown) => failRequest(logger, outgoing, error));
  };
}

/** Responds like Go's `http.Error`. */
function plain(outgoing: ServerResponse, status: number, text: string): void {
  outgoing
    .writeHead(status, { "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff" })
    .end(`${text}\n`);
}

/** @returns the problem, or an empty string. A read that is denied still proves that the cluster responds. */
async function checkReads(upstream: GrpcClient): Promise<string> {
  try {
    await upstream.call(rpc.KV.Range, rpc.newRangeRequest({ key: CHECKED_KEY }), { timeoutMs: CHECK_MS });
    return "";
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const { message } = error;
    if (message === RPC_ERRORS.permissionDenied.message || message === RPC_ERRORS.userEmpty.message)
      return "";
    return `GET ERROR:${message}`;
  }
}

async function checkProxy(selfClient: GrpcClient | undefined): Promise<string> {
  if (selfClient === undefined) return "no connection to proxy";
  return (await checkReads(selfClient)) || checkWatch(selfClient);
}

/** Any response to a new watch counts as healthy, even a rejection. */
async function checkWatch(selfClient: GrpcClient): Promise<string> {
  try {
    const stream = await selfClient.stream(rpc.Watch.Watch, { timeoutMs: WATCH_CHECK_MS });
    stream.write(rpc.newWatchRequest({ createRequest: rpc.newWatchCreateRequest({ key: CHECKED_KEY }) }));
    for await (const _response of stream) return "";
    return "WATCH ERROR:EOF";
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return error.code === Code.deadlineExceeded ? "WATCH TIMEOUT" : `WATCH ERROR:${error.message}`;
  }
}

/** Relays the metrics of a random member. */
async function memberMetrics(
  { upstream, tls, isSecure, logger }: PagesOptions,
  outgoing: ServerResponse,
): Promise<void> {
  const { endpoints } = upstream;
  const endpoint = endpoints[Math.floor(Math.random() * endpoints.length)] ?? "";
  try {
    const request = startRequest({
      target: grpcTarget(endpoint, isSecure),
      method: "GET",
      path: "/metrics",
      headers: {},
      tls: () => tls.options(),
      signal: AbortSignal.timeout(METRICS_MS),
    });
    const response = await finishRequest(request);
    await pipeline(response, outgoing.writeHead(200, { "Content-Type": "text/plain; version=0.0.4" }));
  } catch (error) {
    logger.warn("failed to get the metrics of a member", { endpoint, error });
    if (!outgoing.headersSent) plain(outgoing, 500, "Internal server error");
  }
}
