/** Makes a signed token follow a cluster that already runs. */

import {
  buildNextReport,
  countReportedVoters,
  type ObservedCluster,
  type ReportContent,
} from "#client/signed/next-report.ts";
import { readIfKnown } from "#client/signed/read-if-known.ts";
import { repeatIfStale } from "#client/signed/repeat-if-stale.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import type { SignedTokenSettings } from "#wire/signed/messages.ts";
import type { Reporter } from "./report-cluster.ts";

export interface Adoption extends Omit<SignedTokenSettings, "size"> {
  /** Raises the generation, which silences the reporters of any other cluster. */
  readonly supersedes: boolean;
}

/**
 * Sends one report, which creates the token if it is unknown or deleted. A token that is created in this way cannot
 * found a cluster.
 * @throws RefusedError other_cluster, or the errors of `token` and `readCluster`.
 */
export function adoptCluster(
  { token, readCluster }: Pick<Reporter, "token" | "readCluster">,
  { supersedes, ...given }: Adoption,
): Promise<ReportContent> {
  return repeatIfStale(async () => {
    const state = await readIfKnown(token).catch((error: unknown) => {
      if (hasCode(error, "token_deleted")) return "deleted" as const;
      throw error;
    });
    token.checkClock();
    const cluster = await readCluster();
    const { report, descriptor } = typeof state === "object" ? state : {};
    if (report !== undefined && report.clusterId !== cluster.clusterId && !supersedes)
      throw new RefusedError(
        "other_cluster",
        `the token follows ${describe(report)}, but the endpoints belong to ${describe(cluster)}`,
        { advice: "check --endpoints, or add --yes if this cluster replaces the other, as after a restore" },
      );
    const settings = { ...given, size: countReportedVoters(cluster) };
    const time = Date.now();
    if (state === "deleted") await token.post({ purpose: "descriptor", ...settings, time, foundUntil: 0 });
    const next = buildNextReport(cluster, undefined, report, descriptor ?? settings);
    const content = supersedes ? { ...next, generation: next.generation + 1, sequence: 1 } : next;
    await token.post({ ...content, time });
    return content;
  });
}

function describe({ clusterId, members }: Pick<ObservedCluster, "clusterId" | "members">): string {
  return `cluster ${clusterId} (${members.map(({ name, id }) => name || id).join(", ")})`;
}
