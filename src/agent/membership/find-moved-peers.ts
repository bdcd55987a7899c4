/**
 * Finds the new addresses of a member's peers. If a member and all its peers have moved, neither side can dial the
 * other until the member updates its URLs.
 */

import { withScope } from "../abort.ts";
import type { LocalMachine } from "../local-machine.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";

/**
 * Returns the other members' peer URLs from the list of a cluster that has called this machine's agent. Returns
 * undefined if that cluster does not have this member, or if the member still runs at its listed address.
 */
export async function findMovedPeers(
  { machine, data, askOtherAgent }: LocalMachine,
  { clusterId, members }: ClusterMembers,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  const own = members.find(({ id }) => id === data?.memberId);
  if (own === undefined || clusterId !== data?.clusterId) return undefined;
  // The check before the start did not reach any peer, so it could not rule out that this disk is a copy.
  const isCopy = await withScope(signal, (scope) =>
    machine.openMembers(askOtherAgent, scope).isServing({ ...own, id: BigInt(`0x${own.id}`) }),
  );
  return isCopy ? undefined : members.filter((member) => member !== own).flatMap(({ peerUrls }) => peerUrls);
}
