/**
 * Routes a proxy's HTTP/1.1 requests: it serves a few paths itself and forwards the rest. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`, `server/proxy/httpproxy/proxy.go`.
 */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { toGoJsonString } from "#lib/go/json.ts";
import type { Logger } from "#lib/log/logger.ts";
import { failRequest } from "#wire/server/fail-request.ts";
import { parseTarget } from "../api/http/go-path.ts";
import type { HostAndOriginPolicy } from "../api/http/host-and-origin.ts";
import { type ApiResponse, emptyResponse, methodNotAllowed, textResponse } from "../api/http/response.ts";
import { buildMetricsResponse, redirectIfUnclean, sendBadRequest, sendResponse } from "../api/http/send.ts";
import type { Endpoints } from "./endpoints.ts";
import type { ProxyMetrics } from "./metrics.ts";
import type { Forward } from "./reverse.ts";

export interface HandlerOptions {
  readonly forward: Forward;
  readonly endpoints: Pick<Endpoints, "available">;
  readonly access: Pick<HostAndOriginPolicy, "corsHeaders">;
  readonly metrics: ProxyMetrics;
  /** `--proxy readonly`: only GET. */
  readonly isReadonly: boolean;
  readonly logger: Logger;
}

export function createHandler(options: HandlerOptions): RequestListener {
  const { endpoints, access, metrics } = options;
  const handle = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
    const { method = "", url = "", headers } = incoming;
    const target = parseTarget(url);
    if (target === undefined) {
      sendBadRequest(outgoing);
      return;
    }
    if (redirectIfUnclean(outgoing, target, [])) return;
    const { path } = target;
    if (path === "/metrics") {
      sendResponse(outgoing, await buildMetricsResponse(metrics.registry), []);
      return;
    }
    if (options.isReadonly && method !== "GET") {
      sendResponse(outgoing, emptyResponse(501), []);
      return;
    }
    // The member also adds these headers, so they appear twice, as in etcd.
    const cors = access.corsHeaders(headers.origin ?? "");
    if (method === "OPTIONS") sendResponse(outgoing, emptyResponse(200), cors);
    else if (path === "/v2/config/local/proxy") sendResponse(outgoing, serveConfig(method, endpoints), cors);
    else await options.forward(incoming, outgoing, cors);
  };
  return (incoming, outgoing) => {
    handle(incoming, outgoing).catch((error: unknown) => failRequest(options.logger, outgoing, error));
  };
}

function serveConfig(method: string, endpoints: Pick<Endpoints, "available">): ApiResponse {
  if (method !== "GET") return methodNotAllowed("GET");
  const urls = endpoints.available().map(({ url }) => toGoJsonString(url.text));
  return textResponse(`{"endpoints":[${urls.join(",")}]}\n`);
}
