/** Finds the size that `quorate leave` keeps. */
import type { AgentNetwork } from "../ports/network.ts";
import { listAgentAddresses } from "../rules/contact.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";

/**
 * The service may show an old report with a smaller size, so the members' agents are asked too. Never rejects.
 * @returns the largest size that anybody names.
 */
export async function confirmSize(
  network: AgentNetwork,
  cluster: ClusterMembers & { readonly size?: number | undefined },
  signal: AbortSignal,
): Promise<number | undefined> {
  const ask = async (address: string): Promise<number | undefined> => {
    const { data, size } = await network.connect(address, signal).status();
    return data?.clusterId === cluster.clusterId ? size : undefined;
  };
  const addresses = cluster.members.flatMap(listAgentAddresses);
  const answers = await Promise.all(addresses.map((address) => ask(address).catch(() => undefined)));
  const sizes = [cluster.size, ...answers].filter((each) => each !== undefined);
  return sizes.length === 0 ? undefined : Math.max(...sizes);
}
