/** The dependencies and settings that all routes share. */

import type { HostPort } from "#lib/host-port.ts";
import type { Cluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";

export interface HttpServices extends ProtocolServices {
  /** Undefined if DNS is disabled. */
  readonly dns?: PublishedNames | undefined;
}

/** The part of the DNS server that pages and `?domain` show. */
interface PublishedNames {
  readonly addresses: readonly HostPort[];
  recordsOf(cluster: Cluster): readonly RRset[];
  /** Returns the domain for `--discovery-srv`, or undefined if the token has none. */
  domainOf(cluster: Cluster): string | undefined;
}
