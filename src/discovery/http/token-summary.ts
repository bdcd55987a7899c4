/** A token as the admin API describes it. */

import { plural } from "#lib/plural.ts";
import { type Cluster, hasRegistered, isSealed, stateOf, votersOf } from "../rules/cluster.ts";
import { openRefusals } from "../rules/refused-registrations.ts";
import { isFollowed, vacanciesOf, wantedSizeOf } from "../rules/reports/current-members.ts";
import { tokenHash } from "../rules/token-hash.ts";
import { registeredCount, type TokenStatus } from "./status.ts";

export interface TokenSummary
  extends Pick<TokenStatus, "label" | "state" | "size" | "registered" | "created_at" | "expires_at"> {
  /** The name of the token in the log. */
  readonly hash: string;
  readonly token: string;
  /** The name of the key that created the token. */
  readonly created_by?: string | undefined;
  /** The time of the cluster's last report. RFC 3339. */
  readonly reported_at?: string | undefined;
  /** Why the cluster does not form, as far as the service knows. */
  readonly problem?: string | undefined;
}

export interface TokenList {
  readonly tokens: readonly TokenSummary[];
  /** The `cursor` for the next request. Absent at the end. */
  readonly next?: string | undefined;
}

export interface TokenDetails extends TokenSummary, TokenStatus {
  readonly url: string;
}

export function tokenSummary(cluster: Cluster): TokenSummary {
  return {
    hash: tokenHash(cluster.token),
    token: cluster.token,
    label: cluster.label,
    created_by: cluster.createdBy,
    state: stateOf(cluster),
    size: wantedSizeOf(cluster),
    registered: registeredCount(cluster),
    reported_at: cluster.report && new Date(cluster.report.at).toISOString(),
    created_at: new Date(cluster.createdAt).toISOString(),
    ...(cluster.expiresAt === undefined ? {} : { expires_at: new Date(cluster.expiresAt).toISOString() }),
    problem: problemOf(cluster),
  };
}

function problemOf(cluster: Cluster): string | undefined {
  const [refusal] = openRefusals(cluster);
  if (refusal !== undefined)
    return `refused ${refusal.name || "a member"} from ${refusal.address}: ${refusal.reason}`;
  if (isFollowed(cluster))
    return vacanciesOf(cluster) > 0
      ? `waiting for ${plural(vacanciesOf(cluster), "machine")} to join`
      : undefined;
  const late = cluster.members.length - cluster.size;
  if (late > 0) return `${plural(late, "machine")} registered after the cluster was full`;
  if (isSealed(cluster)) return undefined;
  const registered = votersOf(cluster).filter(hasRegistered).length;
  return registered === 0
    ? "no member has registered"
    : `waiting for ${plural(cluster.size - registered, "more member")}`;
}
