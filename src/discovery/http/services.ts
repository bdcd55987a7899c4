/** The dependencies and settings that all routes share. */

import type { Logger } from "#lib/log/logger.ts";
import type { Access } from "../access/access.ts";
import type { ClientAddresses } from "../access/client-address.ts";
import type { OpenPolls } from "../access/open-polls.ts";
import type { PublicUrls } from "../access/public-url.ts";
import type { Cluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import type { Discovery } from "../service/discovery-port.ts";
import type { HttpMetrics } from "../service/metrics.ts";
import type { TokenLimits } from "./browser/home-page.ts";
import type { TokenRateLimiter } from "./limits.ts";

export interface HttpServices {
  readonly access: Access;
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
