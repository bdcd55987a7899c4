/**
 * Performs a newcomer's first steps on a machine that is already a member, to reveal wrong settings long before a
 * member dies.
 */
import { EnvironmentError } from "#lib/errors.ts";
import { openClusterAccess } from "../member/cluster-access.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { EtcdCluster } from "../membership/etcd-cluster.ts";
import type { AskAgent, ClusterLocation } from "../network.ts";
import { ADVERTISE_ADVICE, hidesClientUrls } from "../rules/membership/explain-access-failure.ts";
import { withConnection } from "../with-connection.ts";

/**
 * Checks that a new machine with these settings could replace a member. It changes nothing.
 * @throws the EnvironmentError or RefusedError that would stop a newcomer.
 */
export async function checkHealing(
  { member, credentials }: AgentSettings,
  askAgent: AskAgent,
  location: ClusterLocation,
  signal: AbortSignal,
): Promise<void> {
  const { advertisePeerUrls: peerUrls, advertiseClientUrls: clientUrls } = member;
  if (hidesClientUrls({ peerUrls, clientUrls }))
    throw new EnvironmentError(
      "wrong_address",
      `other machines cannot reach the client URL ${clientUrls.join(",")}`,
      {
        advice: ADVERTISE_ADVICE,
      },
    );
  const access = openClusterAccess(member, credentials);
  const cluster = new EtcdCluster(location, access, new PeerProbe(access, signal, askAgent));
  await withConnection(cluster, signal, async () => {
    const { traffic } = await cluster.survey();
    await cluster.checkRole();
    if (![...traffic.values()].some(({ isLeader }) => isLeader))
      throw new EnvironmentError(
        "unavailable",
        "the leader's peer traffic is unknown, so no member can be found dead",
        {
          advice: "run every member under `quorate join`, and open the agent's port between the machines",
        },
      );
  });
}
