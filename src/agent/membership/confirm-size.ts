/** Finds the cluster size that `quorate leave` must maintain. */
import type { AgentNetwork } from "../network.ts";
import { listAgentAddresses } from "../rules/contact.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";

/**
 * Returns the largest size that the report or any member's agent knows. The agents are asked because the service may
 * show an old report with a smaller size. Never rejects.
 */
export async function confirmSize(
  network: AgentNetwork,
  cluster: ClusterMembers & { readonly size?: number | undefined },
  signal: AbortSignal,
): Promise<number | undefined> {
  const querySize = async (address: string): Promise<number | undefined> => {
    const { data, size } = await network.connect(address, signal).status();
    return data?.clusterId === cluster.clusterId ? size : undefined;
  };
  const addresses = cluster.members.flatMap(listAgentAddresses);
  const answers = await Promise.all(addresses.map((address) => querySize(address).catch(() => undefined)));
  const sizes = [cluster.size, ...answers].filter((each) => each !== undefined);
  return sizes.length === 0 ? undefined : Math.max(...sizes);
}
