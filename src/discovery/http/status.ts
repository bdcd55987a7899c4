/** A token's status for people and tools: `GET /TOKEN?status` or `Accept: application/vnd.quorate+json`. */
import { plural } from "../../lib/plural.ts";
import {
  type Cluster,
  type ClusterState,
  initialCluster,
  isSealed,
  type RefusedRegistration,
  roleOf,
  stateOf,
  votersOf,
} from "../cluster.ts";
import { warningsOf } from "../warnings.ts";
import type { HttpContext } from "./context.ts";
import { v2Response } from "./v2-error.ts";
import { warningHeader } from "./warning-header.ts";

const STATUS_TYPE = "application/vnd.quorate+json";

export interface StatusMember {
  readonly id: string;
  readonly name: string;
  readonly peer_urls: readonly string[];
  readonly rank: number;
  readonly role: "member" | "proxy";
  /** RFC 3339. */
  readonly registered_at: string;
  /** The client's address. Absent for a declared member that has not registered yet. */
  readonly from?: string;
}

export interface StatusRefusal extends Omit<RefusedRegistration, "time"> {
  /** RFC 3339. */
  readonly time: string;
}

export interface TokenStatus {
  /** `waiting` until `size` members have registered, then `complete`. */
  readonly state: ClusterState;
  readonly label?: string | undefined;
  /** The state as a human-readable phrase. */
  readonly summary: string;
  readonly size: number;
  readonly registered: number;
  readonly missing: number;
  readonly members: readonly StatusMember[];
  /** The members that are waiting for the missing ones. */
  readonly waiting: readonly { readonly name: string; readonly since: string }[];
  readonly warnings: readonly string[];
  /** The last ten refused registrations, oldest first. */
  readonly refusals: readonly StatusRefusal[];
  /** The value for etcd's `--initial-cluster`; absent while incomplete. */
  readonly initial_cluster?: string;
  readonly domain?: string;
  /** The port in the client SRV records and the start commands. */
  readonly client_port: number;
  readonly created_at: string;
  /** Absent if the token never expires. */
  readonly expires_at?: string;
}

export function wantsStatus(c: HttpContext, parameters: URLSearchParams): boolean {
  return parameters.has("status") || (c.req.header("accept")?.includes(STATUS_TYPE) ?? false);
}

/** @param index The registry index at which `cluster` was read. */
export function answerStatus(cluster: Cluster, index: number, defaultClientPort: number): Response {
  const status = statusOf(cluster, defaultClientPort);
  const headers = { "Content-Type": STATUS_TYPE, Vary: "Accept", ...warningHeader(status.warnings) };
  return v2Response(200, `${JSON.stringify(status, undefined, 2)}\n`, index, headers);
}

export function statusOf(cluster: Cluster, defaultClientPort: number): TokenStatus {
  const voters = votersOf(cluster);
  const missing = cluster.size - voters.length;
  const complete = initialCluster(cluster);
  const isoTime = (ms: number): string => new Date(ms).toISOString();
  return {
    state: stateOf(cluster),
    label: cluster.label,
    summary: summaryOf(cluster),
    size: cluster.size,
    registered: cluster.members.length,
    missing,
    members: cluster.members.map((member, rank) => ({
      id: member.id,
      name: member.name,
      peer_urls: member.peerUrls,
      rank,
      role: roleOf(cluster, rank),
      registered_at: isoTime(member.registeredAt),
      ...(member.from === "" ? {} : { from: member.from }),
    })),
    // A declared member is not waiting until it has registered.
    waiting: isSealed(cluster)
      ? []
      : voters
          .filter((member) => member.from !== "")
          .map((member) => ({ name: member.name, since: isoTime(member.registeredAt) })),
    warnings: warningsOf(cluster),
    refusals: (cluster.refusals ?? []).map((refusal) => ({ ...refusal, time: isoTime(refusal.time) })),
    ...(complete === undefined ? {} : { initial_cluster: complete }),
    ...(cluster.domain === undefined ? {} : { domain: cluster.domain }),
    client_port: cluster.clientPort ?? defaultClientPort,
    created_at: isoTime(cluster.createdAt),
    ...(cluster.expiresAt === undefined ? {} : { expires_at: isoTime(cluster.expiresAt) }),
  };
}

export function summaryOf(cluster: Cluster): string {
  const members = votersOf(cluster).length;
  const proxies = cluster.members.length - members;
  const extra = proxies > 0 ? `, and ${plural(proxies, "proxy", "proxies")}` : "";
  return isSealed(cluster)
    ? `complete: all ${plural(cluster.size, "member")} registered${extra}`
    : `${members} of ${plural(cluster.size, "member")} registered`;
}
