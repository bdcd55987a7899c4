/**
 * Makes a signed token follow a cluster that already runs, and replaces one token with another when the secret changes.
 */

import { deleteSignedToken } from "#discovery-api/client/signed/manage-token.ts";
import {
  buildNextReport,
  countReportedVoters,
  type ReportContent,
  type ReportFacts,
} from "#discovery-api/client/signed/next-report.ts";
import { readIfKnown, repeatIfStale } from "#discovery-api/client/signed/signed-token.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { Report, SignedTokenSettings } from "#discovery-api/signed/messages.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { REPORTED_GENERATION_MAX } from "../rules/lineage.ts";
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

function describe({ clusterId, members }: Pick<ReportFacts, "clusterId" | "members">): string {
  return `cluster ${clusterId} (${members.map(({ name, id }) => name || id).join(", ")})`;
}

export interface Predecessor {
  readonly token: string;
  readonly isAtSameService: boolean;
  /** The fields that are known from the old token's report of this cluster. */
  readonly known: { readonly [Field in keyof Report]?: Report[Field] | undefined };
}

/**
 * Creates the token whose secret replaces that of a running cluster. It cannot found a cluster. Its first report has no
 * health and no backups. The members report those once they have the new secret.
 * @param given Overrides the old token's settings.
 * @throws the errors of `SignedToken`.
 */
export async function createSuccessor(
  token: Reporter["token"],
  cluster: Pick<ReportFacts, "clusterId" | "members">,
  predecessor: Predecessor,
  given: Omit<SignedTokenSettings, "size">,
): Promise<ReportContent> {
  const { known, isAtSameService } = predecessor;
  const {
    label = known.label,
    domain = known.domain,
    clientPort = known.clientPort,
    srvName = known.srvName,
  } = given;
  const settings = { size: known.size ?? countReportedVoters(cluster), label, domain, clientPort, srvName };
  await readIfKnown(token);
  token.checkClock();
  const time = Date.now();
  // Create the token without the domain, which the old token may still own. The reports name the domain anyway, so that
  // `deletePredecessor` can claim it later.
  if (isAtSameService && domain !== undefined && domain === (known.domain ?? domain))
    await token.post({ purpose: "descriptor", ...settings, domain: undefined, time, foundUntil: 0 });
  const members = cluster.members.map((member) => ({
    ...member,
    agentPort: member.agentPort ?? known.members?.find(({ id }) => id === member.id)?.agentPort,
  }));
  const report = {
    ...buildNextReport({ ...cluster, members }, undefined, undefined, settings),
    generation: Math.min(known.generation ?? 1, REPORTED_GENERATION_MAX),
    replaces: known.replaces,
    succeeds: abbreviateToken(predecessor.token),
  };
  await token.post({ ...report, time });
  return report;
}

/**
 * Deletes the token whose secret has been replaced, moves its domain to the new token, and returns that domain. It is
 * safe to repeat.
 * @throws the errors of `SignedToken`.
 */
export async function deletePredecessor(
  token: Reporter["token"],
  previous: Reporter["token"],
): Promise<string | undefined> {
  const { report } = await token.read();
  const claimDomain = async (): Promise<void> => {
    if (report?.domain === undefined) return;
    const { size, label, domain, clientPort, srvName } = report;
    await token.post({
      purpose: "descriptor",
      size,
      label,
      domain,
      clientPort,
      srvName,
      time: Date.now(),
      foundUntil: 0,
    });
  };
  // This first claim fails while the old token owns the domain. Its purpose is to detect a missing access key before
  // the deletion leaves the domain without records.
  await claimDomain().catch(ignoreCodes("refused_by_service"));
  await deleteSignedToken(previous).catch(ignoreCodes("token_unknown", "token_deleted"));
  await claimDomain();
  return report?.domain;
}

function ignoreCodes(...codes: readonly ErrorCode[]): (error: unknown) => void {
  return (error) => {
    if (!codes.some((code) => hasCode(error, code))) throw error;
  };
}
