/**
 * Resource record types, and the part of a cluster that its records are built from. Names follow dns/zone.ts and keep
 * the case in which they are published. Pure.
 */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { listUnhealthyMembers } from "#discovery-api/signed/reported-health.ts";
import { getObservation, isComplete, type Scheme, type TokenCluster } from "../cluster.ts";
import { getWantedSize, hasReported, listCurrentMembers } from "../current-members.ts";
import { type ClientEntry, listClientEntries } from "../follow/client-entries.ts";
import { getStoredReport } from "../signed/stored-messages.ts";
import type { LabelSource } from "./dns-label.ts";

/** Everything that a cluster's records depend on. It has no times, so its JSON only changes if DNS may change. */
export interface PublishedCluster extends LabelSource, Pick<TokenCluster, "kind" | "settings"> {
  /** The number of voting members that the cluster wants. */
  readonly size: number;
  readonly isComplete: boolean;
  /** Whether it is an open token that has an expiry. A signed token lasts as long as its cluster. */
  readonly expires: boolean;
  readonly hasReported: boolean;
  /** The current members, without proxies. */
  readonly members: readonly ReportedMember[];
  readonly unhealthyIds: readonly string[];
  readonly needsConvention: boolean;
  /** The members for clients, once the cluster has been observed. They have no effect on any other record. */
  readonly clients: readonly ClientEntry[] | undefined;
  /** The members that clients do not get at the moment, but whose host names stay. */
  readonly resting?: readonly ClientEntry[] | undefined;
  /** The scheme that the client records have had so far, and the port of `client.DOMAIN`. */
  readonly scheme?: Scheme | undefined;
  readonly port?: number | undefined;
}

export function toPublishedCluster(cluster: TokenCluster): PublishedCluster {
  const observation = getObservation(cluster);
  const entries = cluster.kind === "signed" ? undefined : listClientEntries(cluster);
  return {
    token: cluster.token,
    isTokenLabel: cluster.kind === "open" ? cluster.isTokenLabel : undefined,
    kind: cluster.kind,
    settings: cluster.settings,
    size: getWantedSize(cluster),
    isComplete: isComplete(cluster),
    expires: cluster.kind === "open" && cluster.expiresAt !== undefined,
    hasReported: hasReported(cluster),
    members: listCurrentMembers(cluster),
    unhealthyIds: listUnhealthyMembers(getStoredReport(cluster)?.health),
    needsConvention: cluster.kind !== "signed" && cluster.needsConvention === true,
    clients: entries?.clients,
    resting: entries?.resting.length ? entries.resting : undefined,
    scheme: observation?.scheme,
    port: observation?.port,
  };
}

/** The name `client.DOMAIN` with its addresses and the URL that clients use, or else why it is not published. */
export type ClientName =
  | {
      readonly name: string;
      readonly addresses: readonly string[];
      readonly url: string;
      readonly problem?: never;
    }
  | { readonly problem: string; readonly url?: never };

export type DnsRecordType = "SOA" | "NS" | "A" | "AAAA" | "SRV" | "TXT" | "MX" | "CAA";

/** RFC 1035 §3.3.13. Times are seconds. */
export interface Soa {
  readonly mname: string;
  /** A mailbox as a name. A dot inside its first label is escaped with a backslash. */
  readonly rname: string;
  readonly serial: number;
  readonly refresh: number;
  readonly retry: number;
  readonly expire: number;
  /** Limits the TTL of negative answers (RFC 2308 §4). */
  readonly minimum: number;
}

/** RFC 2782. */
export interface Srv {
  readonly priority: number;
  readonly weight: number;
  readonly port: number;
  readonly target: string;
}

interface Set<Type extends DnsRecordType, Data> {
  readonly name: string;
  readonly type: Type;
  /** The TTL in seconds, shared by the whole set (RFC 2181 §5.2). */
  readonly ttl: number;
  /** At least one record, without duplicates, in sending order. */
  readonly data: readonly Data[];
}

/** All records of one name and type. */
export type RRset =
  | Set<"SOA", Soa>
  | Set<"NS", string>
  /** Dotted decimal. */
  | Set<"A", string>
  /** RFC 5952 text. */
  | Set<"AAAA", string>
  | Set<"SRV", Srv>
  /** Mail servers, all with preference 0. The root, `""`, means that the name accepts no mail (RFC 7505). */
  | Set<"MX", string>
  /** The values of `issue` properties: the domain of a CA, or `;` for none (RFC 8659 §4.2). */
  | Set<"CAA", string>
  /** Each record is a list of strings; a string of more than 255 bytes is sent as several. */
  | Set<"TXT", readonly string[]>;
