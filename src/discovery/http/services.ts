/** The dependencies and settings that all routes share. */

import type { HostPort } from "#lib/host-port.ts";
import type { ServiceProfile } from "../config/service-profile.ts";
import type { Cluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import type { TokenLimits } from "./browser/home-page.ts";

export interface HttpServices extends ProtocolServices {
  /** How long a long poll waits for an event. */
  readonly waitTimeoutMs: number;
  /** Whether each request gets a line at debug level. */
  readonly logsRequests: boolean;
  /** Whether `/metrics` needs an admin key, except on this machine. */
  readonly privateMetrics?: boolean;
  readonly profile: ServiceProfile;
  readonly tokenLimits: TokenLimits;
  /** Returns a cluster's DNS records, or an empty list if DNS is disabled. */
  readonly recordsOf: (cluster: Cluster) => readonly RRset[];
  /** Returns the domain for `--discovery-srv`, or undefined if the token has none. Absent if DNS is disabled. */
  readonly domainOf?: ((cluster: Cluster) => string | undefined) | undefined;
  /** The first address on which the service answers DNS queries. */
  readonly dnsAddress?: HostPort | undefined;
}
