/** The dependencies and settings that the HTTP routes and the gRPC methods share. */

import type { Logger } from "#lib/log/logger.ts";
import type { Access } from "../access/access.ts";
import type { ClientAddresses } from "../access/client-address.ts";
import type { OpenPolls, RateLimit } from "../access/client-limits.ts";
import type { PublicUrls } from "../access/public-url.ts";
import type { ServeOptions } from "../config/serve-flags.ts";
import type { ServiceMetrics } from "./metrics.ts";
import type { Discovery } from "./service.ts";

export interface ProtocolServices {
  readonly options: ServeOptions;
  readonly access: Access;
  readonly discovery: Discovery;
  readonly logger: Logger;
  readonly metrics: ServiceMetrics;
  readonly clients: ClientAddresses;
  readonly urls: PublicUrls;
  readonly rateLimit: RateLimit;
  readonly polls: OpenPolls;
}
