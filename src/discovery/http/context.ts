/** The services and the request context that routes receive. */
import type { Http2Bindings, HttpBindings } from "@hono/node-server";
import type { Context } from "hono";
import type { Logger } from "../../lib/logger.ts";
import type { Cluster } from "../cluster.ts";
import type { Discovery } from "../discovery-port.ts";
import type { RRset } from "../dns/records.ts";
import type { TokenLimits } from "./browser/home-page.ts";
import type { ClientAddresses } from "./client-address.ts";
import type { TokenRateLimiter } from "./limits.ts";
import type { HttpMetrics } from "./metrics.ts";
import type { OpenPolls } from "./open-polls.ts";
import type { PublicUrls } from "./public-url.ts";

/** Node's request and response objects, for HTTP/1.1 or HTTP/2. */
export type NodeBindings = HttpBindings | Http2Bindings;

export type HttpContext = Context<{ Bindings: NodeBindings }>;
export type HttpHandler = (c: HttpContext) => Response | Promise<Response>;

export interface HttpServices {
  readonly discovery: Discovery;
  readonly logger: Logger;
  readonly metrics: HttpMetrics;
  readonly clients: ClientAddresses;
  readonly urls: PublicUrls;
  /** Undefined if there is no rate limit. */
  readonly limiter: TokenRateLimiter | undefined;
  readonly polls: OpenPolls;
  /** How long a long poll waits for an event. */
  readonly waitTimeoutMs: number;
  readonly allowCustomTokens: boolean;
  readonly tokenLimits: TokenLimits;
  /** Returns a cluster's DNS records, or an empty list if DNS is disabled. */
  readonly recordsOf: (cluster: Cluster) => readonly RRset[];
}

/** Returns undefined in tests that call the app without a socket. */
export function bindingsOf(c: HttpContext): NodeBindings | undefined {
  // `app.request()` passes no env, despite the type.
  const env = c.env as Partial<NodeBindings> | undefined;
  return env?.incoming !== undefined && env.outgoing !== undefined ? (env as NodeBindings) : undefined;
}
