/** The dependencies and settings that the HTTP routes and the gRPC methods share. */

import type { Logger } from "pino";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import type { HostPort } from "#lib/host-port.ts";
import type { Access } from "../access/access.ts";
import type { ClientAddresses } from "../access/client-address.ts";
import type { OpenPolls, RateLimit, RequestSlots } from "../access/client-limits.ts";
import type { PublicUrls } from "../access/public-url.ts";
import type { ServeOptions } from "../config/serve-flags.ts";
import type { Watcher } from "../rules/admin/fleet.ts";
import type { OpenCluster, Token, TokenCluster } from "../rules/cluster.ts";
import type { ClientName, RRset } from "../rules/dns/dns-records.ts";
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
  readonly slots: RequestSlots;
  /** Prints a token's records below any domain, even if DNS is disabled (dns/zone-file.ts). */
  readonly formatZoneFile: (cluster: TokenCluster, domain: string, clientPort: number | undefined) => string;
  /** Undefined with `--follow off`. */
  readonly follower?: ClusterFollower | undefined;
  /** Undefined if DNS is disabled. */
  readonly dns?: PublishedNames | undefined;
}

/** The part of follow/follower.ts that requests use. */
interface ClusterFollower extends Watcher {
  askFounders(cluster: OpenCluster): Promise<readonly PeerAnswer[]>;
  noteRead(token: Token): void;
  explainFailure(token: Token): string | undefined;
}

/** The part of the DNS server that pages, errors and `?domain` show. */
interface PublishedNames {
  readonly addresses: readonly HostPort[];
  listRecords(cluster: TokenCluster): readonly RRset[];
  /** Returns undefined if the token has no domain. */
  getClientName(cluster: TokenCluster): ClientName | undefined;
  /** Returns the domain for `--discovery-srv`, or undefined if the token has none. */
  getDomain(cluster: TokenCluster): string | undefined;
}
