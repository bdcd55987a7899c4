/** The dependencies and settings that all routes share. */

import type { HostPort } from "#lib/host-port.ts";
import type { ServedZone } from "#wire/discovery/about.ts";
import type { ServerTls } from "#wire/pki/tls.ts";
import type { SignInLink } from "../access/sign-in-link.ts";
import type { FrontEnds } from "../registry/front-ends.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { RRset } from "../rules/dns-records.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";

export interface HttpServices extends ProtocolServices, ConsoleOptions {
  /** Undefined if DNS is disabled. */
  readonly dns?: PublishedNames | undefined;
  /** Undefined without an https address. */
  readonly tls?: Pick<ServerTls, "material"> | undefined;
  /** Undefined unless the service obtains its certificate through ACME. */
  readonly certificate?: { readonly renewal: { readonly at: number; readonly error: string } } | undefined;
  /** Undefined with SQLite. */
  readonly frontEnds?: FrontEnds | undefined;
}

/** The parts of the console that the command line provides. */
export interface ConsoleOptions {
  /** Only for a service without `--admin-key`. */
  readonly signInLink?: SignInLink | undefined;
  /** The zone check of `quorate doctor`. It is passed in because the service may not import the tools. */
  readonly diagnoseZone?: ((zone: ServedZone) => Promise<ZoneReport>) | undefined;
}

export interface ZoneReport {
  readonly seen: string;
  readonly findings: readonly {
    readonly severity: "error" | "warning" | "unchecked";
    readonly what: string;
    readonly fix: string;
  }[];
}

/** The part of the DNS server that pages and `?domain` show. */
interface PublishedNames {
  readonly addresses: readonly HostPort[];
  listRecords(cluster: TokenCluster): readonly RRset[];
  /** Returns the domain for `--discovery-srv`, or undefined if the token has none. */
  getDomain(cluster: TokenCluster): string | undefined;
}
