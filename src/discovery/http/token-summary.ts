/** A token as the admin API describes it. */

import { plural } from "#lib/plural.ts";
import type { TokenSummary } from "#wire/discovery/admin-api.ts";
import { nameHealth } from "#wire/signed/judge-health.ts";
import { type Cluster, hasRegistered, isSealed, stateOf, votersOf } from "../rules/cluster.ts";
import { openRefusals } from "../rules/refused-registrations.ts";
import { healthOf, wantedSizeOf } from "../rules/signed/current-members.ts";
import { tokenHash } from "../rules/token-hash.ts";
import { optionalTime, registeredCount } from "./status.ts";

/** @param now Milliseconds since 1970. */
export function tokenSummary(cluster: Cluster, now: number): TokenSummary {
  const health = healthOf(cluster, now);
  const problem = problemOf(cluster, now);
  return {
    hash: tokenHash(cluster.token),
    token: cluster.token,
    label: cluster.label,
    created_by: cluster.createdBy,
    state: stateOf(cluster),
    size: wantedSizeOf(cluster),
    registered: registeredCount(cluster),
    reported_at: optionalTime(cluster.signed?.reportedAt),
    health: health && nameHealth(health),
    checked_at: optionalTime(health?.checkedAt),
    created_at: new Date(cluster.createdAt).toISOString(),
    expires_at: optionalTime(cluster.expiresAt),
    problem: problem?.text,
    advice: problem?.advice,
  };
}

export interface Problem {
  /** A `fault` is a machine that could not become a member, or an unhealthy cluster. An `unused` token has no members yet. */
  readonly kind: "fault" | "incomplete" | "unused";
  readonly text: string;
  readonly advice?: string | undefined;
}

/**
 * Returns the most important problem of a token, if it has one.
 * @param now Milliseconds since 1970.
 */
export function problemOf(cluster: Cluster, now: number): Problem | undefined {
  const health = healthOf(cluster, now);
  const [worst] = health?.problems ?? [];
  if (worst !== undefined && worst.kind !== "vacancy") return { kind: "fault", text: worst.text };
  const [refusal] = openRefusals(cluster);
  if (refusal !== undefined) {
    const { name, address, reason, advice, code } = refusal;
    const isNamed = code === "name_taken";
    return {
      kind: "fault",
      text: `refused ${name === "" || isNamed ? "" : `${name} from `}${address}: ${reason}`,
      advice,
    };
  }
  if (health !== undefined) return worst && { kind: "incomplete", text: worst.text };
  const late = cluster.members.length - cluster.size;
  if (late > 0)
    return { kind: "fault", text: `${plural(late, "machine")} registered after the cluster was full` };
  if (isSealed(cluster)) return undefined;
  const registered = votersOf(cluster).filter(hasRegistered).length;
  return registered === 0
    ? { kind: "unused", text: "no member has registered" }
    : { kind: "incomplete", text: `waiting for ${plural(cluster.size - registered, "more member")}` };
}
