/** If a member and all its peers have new addresses, neither side can dial the other until the member updates its URLs. */
import type { ClusterMembers } from "../rules/machine-status.ts";
import type { LocalMachine } from "../state/local-machine.ts";
import { withScope } from "../support/with-scope.ts";

/**
 * @param introduction A cluster that has called this machine's agent.
 * @returns the other members' peer URLs, or undefined if this machine's member must not take a place there.
 */
export async function findMovedPeers(
  { machine, data, askOtherAgent }: LocalMachine,
  { clusterId, members }: ClusterMembers,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  const own = members.find(({ id }) => id === data?.memberId);
  if (own === undefined || clusterId !== data?.clusterId) return undefined;
  // The check before the start reached no peer, so this disk may be a copy.
  const isCopy = await withScope(signal, (scope) =>
    machine.openMembers(askOtherAgent, scope).isServing({ ...own, id: BigInt(`0x${own.id}`) }),
  );
  return isCopy ? undefined : members.filter((member) => member !== own).flatMap(({ peerUrls }) => peerUrls);
}
