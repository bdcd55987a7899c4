/** Tells a token's own members from another cluster that answers at their addresses. */
import { SEE_REPLACEMENT } from "#discovery-api/client/registration/rules.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { PeerFacts } from "../collect/peers.ts";
import { error, type Finding } from "../finding.ts";
import { SYNC_TOKEN } from "./client-records.ts";
import { formatPeer } from "./peers.ts";

export const REPLACE_DISPLACED = `replace that member at another address (${SEE_REPLACEMENT}), and leave the other cluster alone`;

/**
 * Reports the addresses at which another cluster answers.
 * @param running The token's own cluster, if any member of it answers.
 */
export function assessStrangers(
  strangers: readonly PeerFacts[],
  ownId: bigint,
  running: Cluster | undefined,
): readonly Finding[] {
  const taken = strangers.map(
    (peer) =>
      `another cluster (${formatId(peer.answer?.clusterId ?? 0n)}) has the address of ${formatPeer(peer)}`,
  );
  if (running !== undefined) return taken.map((what) => error("clusters_differ", what, REPLACE_DISPLACED));
  return [
    error(
      "token_other_cluster",
      `no member of the token's cluster ${formatId(ownId)} answers, and ${taken.join(", and ")}`,
      `if the token's cluster has other members now, ${SYNC_TOKEN}; add --switch-cluster only if you have restored it; if it is gone, stop using this token`,
    ),
  ];
}
