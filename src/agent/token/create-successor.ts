/** Creates the token whose secret replaces that of a running cluster. */
import {
  buildNextReport,
  countReportedVoters,
  type ObservedCluster,
  type ReportContent,
} from "#client/signed/next-report.ts";
import { readIfKnown } from "#client/signed/read-if-known.ts";
import { abbreviateToken, type Report, type SignedTokenSettings } from "#wire/signed/messages.ts";
import { REPORTED_GENERATION_MAX } from "../rules/lineage.ts";
import type { Reporter } from "./report-cluster.ts";

export interface Predecessor {
  readonly token: string;
  readonly isAtSameService: boolean;
  /** The fields that are known from the old token's report of this cluster. */
  readonly known: { readonly [Field in keyof Report]?: Report[Field] | undefined };
}

/**
 * Creates the new token, which cannot found a cluster. Its first report has no health and no backups. The members
 * report those once they have the new secret.
 * @param given Overrides the old token's settings.
 * @throws the errors of `SignedToken`.
 */
export async function createSuccessor(
  token: Reporter["token"],
  cluster: Pick<ObservedCluster, "clusterId" | "members">,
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
