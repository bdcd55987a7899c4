/** A token as the admin API describes it. */

import { plural } from "#lib/plural.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";
import { type Cluster, hasRegistered, isSealed, stateOf, votersOf } from "../rules/cluster.ts";
import { openRefusals } from "../rules/refused-registrations.ts";
import { isFollowed, vacanciesOf, wantedSizeOf } from "../rules/signed/current-members.ts";
import { tokenHash } from "../rules/token-hash.ts";
import { registeredCount } from "./status.ts";

export function tokenSummary(cluster: Cluster): TokenSummary {
  const reportedAt = cluster.signed?.reportedAt;
  return {
    hash: tokenHash(cluster.token),
    token: cluster.token,
    label: cluster.label,
    created_by: cluster.createdBy,
    state: stateOf(cluster),
    size: wantedSizeOf(cluster),
    registered: registeredCount(cluster),
    reported_at: reportedAt === undefined ? undefined : new Date(reportedAt).toISOString(),
    created_at: new Date(cluster.createdAt).toISOString(),
    ...(cluster.expiresAt === undefined ? {} : { expires_at: new Date(cluster.expiresAt).toISOString() }),
    problem: problemOf(cluster)?.text,
  };
}

export interface Problem {
  /** A `fault` is a machine that could not become a member. An `unused` token has no members yet. */
  readonly kind: "fault" | "incomplete" | "unused";
  readonly text: string;
}

export function problemOf(cluster: Cluster): Problem | undefined {
  const [refusal] = openRefusals(cluster);
  if (refusal !== undefined) {
    const { name, address, reason } = refusal;
    const isNamed = reason.includes(`name ${JSON.stringify(name)}`);
    return {
      kind: "fault",
      text: `refused ${name === "" || isNamed ? "" : `${name} from `}${address}: ${reason}`,
    };
  }
  if (isFollowed(cluster))
    return vacanciesOf(cluster) > 0
      ? { kind: "incomplete", text: `waiting for ${plural(vacanciesOf(cluster), "machine")} to join` }
      : undefined;
  const late = cluster.members.length - cluster.size;
  if (late > 0)
    return { kind: "fault", text: `${plural(late, "machine")} registered after the cluster was full` };
  if (isSealed(cluster)) return undefined;
  const registered = votersOf(cluster).filter(hasRegistered).length;
  return registered === 0
    ? { kind: "unused", text: "no member has registered" }
    : { kind: "incomplete", text: `waiting for ${plural(cluster.size - registered, "more member")}` };
}
