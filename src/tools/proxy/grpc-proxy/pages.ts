/**
 * What a gRPC proxy serves over HTTP/1.1: whether the cluster and it itself are well, and what is counted, there and
 * here. Source: etcd `server/proxy/grpcproxy/health.go`, `metrics.go`, `server/etcdserver/api/etcdhttp/health.go`.
 */
import { type IncomingMessage, request as requestPlain, type ServerResponse } from "node:http";
import { request as requestSecure } from "node:https";
import { isIP } from "node:net";
import type { Logger } from "../../../lib/logger.ts";
import type { Registry } from "../../../lib/prom-client.ts";
import { utf8Encode } from "../../../lib/utf8.ts";
import { failRequest } from "../../../wire/net/fail-request.ts";
import { socketHost, ZonedUrl } from "../../../wire/net/zoned-url.ts";
import type { ClientTls } from "../../../wire/pki/tls.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import { ownCall, rpcErrorOf, type Upstream } from "./upstream.ts";

export interface PagesOptions {
  readonly upstream: Upstream;
  /** To this proxy, as clients reach it; undefined: it is not told where that is. */
  readonly itself: Upstream | undefined;
  /** Towards the cluster. */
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
  const { upstream, itself, registry, logger } = options;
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
    ["/proxy/health", health(() => checkProxy(itself))],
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

/** As Go's `http.Error`. */
function plain(outgoing: ServerResponse, status: number, text: string): void {
  outgoing
    .writeHead(status, { "Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff" })
    .end(`${text}\n`);
}

/** @returns what is wrong; empty: nothing. Who is told that it may not read has got an answer, too. */
async function checkReads(upstream: Upstream): Promise<string> {
  try {
    const request = rpc.encodeRangeRequest(rpc.newRangeRequest({ key: CHECKED_KEY }));
    await upstream.unary("/etcdserverpb.KV/Range", request, ownCall(CHECK_MS), true);
    return "";
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const { message } = error;
    if (message === RPC_ERRORS.permissionDenied.message || message === RPC_ERRORS.userEmpty.message)
      return "";
    return `GET ERROR:${error.code === Code.deadlineExceeded ? "context deadline exceeded" : message}`;
  }
}

async function checkProxy(itself: Upstream | undefined): Promise<string> {
  if (itself === undefined) return "no connection to proxy";
  return (await checkReads(itself)) || checkWatch(itself);
}

/** A watch begins, or is refused by an answer. */
function checkWatch(itself: Upstream): Promise<string> {
  return new Promise((resolve) => {
    const stream = itself.stream("/etcdserverpb.Watch/Watch", ownCall(WATCH_CHECK_MS));
    const settle = (reason: string): void => {
      resolve(reason);
      stream.cancel();
    };
    stream.on("data", () => settle(""));
    stream.on("error", (error) =>
      resolve(
        rpcErrorOf(error).code === Code.deadlineExceeded ? "WATCH TIMEOUT" : `WATCH ERROR:${error.message}`,
      ),
    );
    const createRequest = rpc.newWatchCreateRequest({ key: CHECKED_KEY });
    stream.write(rpc.encodeWatchRequest(rpc.newWatchRequest({ createRequest })));
  });
}

/** The metrics of one of the members, as it gives them. */
function memberMetrics(
  { upstream, tls, isSecure, logger }: PagesOptions,
  outgoing: ServerResponse,
): Promise<void> {
  const { endpoints } = upstream;
  const endpoint = endpoints[Math.floor(Math.random() * endpoints.length)] ?? "";
  const target = /^[a-z]+:\/\//.test(endpoint) ? endpoint : `${isSecure ? "https" : "http"}://${endpoint}`;
  return new Promise((resolve) => {
    const fail = (error: Error): void => {
      logger.warn("failed to get the metrics of a member", { endpoint, error });
      if (outgoing.headersSent) outgoing.destroy();
      else plain(outgoing, 500, "Internal server error");
      resolve();
    };
    if (!ZonedUrl.canParse(target)) {
      fail(new Error("not an address of HTTP"));
      return;
    }
    const url = new ZonedUrl("/metrics", new ZonedUrl(target));
    const secure = url.protocol === "https:";
    const named = isIP(url.hostname) === 0 ? {} : { servername: "" };
    const asked = (secure ? requestSecure : requestPlain)(
      url,
      {
        hostname: socketHost(url),
        headers: { Host: url.host },
        timeout: METRICS_MS,
        ...(secure && { ...tls.options(), ...named }),
      },
      (answer) => {
        outgoing.writeHead(200, { "Content-Type": "text/plain; version=0.0.4" });
        answer.on("error", fail).on("end", resolve).pipe(outgoing);
      },
    );
    asked.on("timeout", () => asked.destroy(new Error("i/o timeout")));
    asked.on("error", fail).end();
  });
}
