/** Decides from the agents' answers which cluster a join URL stands for. Pure. */
import type { Report } from "#wire/signed/messages.ts";
import { isReplaced } from "../lineage.ts";
import { isServing, type MachineStatus } from "../machine-status.ts";

/**
 * Returns a machine whose member belongs to the join URL's cluster, preferably one that serves. Returns undefined if
 * no member has published a client URL yet, or if two clusters qualify.
 */
export function chooseCluster(
  machines: readonly MachineStatus[],
  report?: Pick<Report, "clusterId" | "generation">,
): MachineStatus | undefined {
  const current = machines.filter(({ member, data }) => {
    const cluster = member?.cluster;
    if (!cluster?.members.some(({ clientUrls }) => clientUrls.length > 0)) return false;
    if (machines.some(({ lineage }) => isReplaced(lineage, cluster.clusterId))) return false;
    // Right after a recovery, the token still describes the old cluster.
    return (
      report === undefined ||
      report.clusterId === cluster.clusterId ||
      (data?.generation ?? 0) > report.generation
    );
  });
  if (new Set(current.map(({ member }) => member?.cluster?.clusterId)).size > 1) return undefined;
  return current.find(({ member }) => isServing(member)) ?? current[0];
}
