/** Decides how a running member at a new address corrects the peer URLs in its cluster's member list. Pure. */

import { formatMemberLabel, hasMoved, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { findHttpHost, isLocalHost } from "#lib/local-host.ts";
import type { MachineStatus } from "../machine-status.ts";

export type MoveDecision =
  | { readonly type: "stay" }
  | { readonly type: "update"; readonly from: readonly string[] }
  /** Give `holder` these URLs first, because etcd rejects a URL that another member has. */
  | { readonly type: "park"; readonly holder: ReportedMember; readonly to: readonly string[] }
  | { readonly type: "wait"; readonly reason: string }
  | { readonly type: "reject"; readonly reason: string };

/**
 * A member whose address another machine has taken is parked at the first free one of these ports, where no etcd
 * listens. It keeps the scheme and the host, so that the rules against plain and local URLs still apply when it moves.
 */
const PARKING_PORTS = [1, 2, 3, 4, 5, 6, 7, 8, 9];

const isLocal = (url: string): boolean => url.startsWith("unix") || isLocalHost(findHttpHost(url));

/**
 * Decides whether to update the member's peer URLs. etcd ignores `--initial-advertise-peer-urls` after its first start,
 * so the flag may be stale or unset, and a change to a local or plain URL is rejected.
 * @param self This member's ID, and the peer URLs from its settings.
 */
export function decideMove(
  self: Pick<ReportedMember, "id" | "peerUrls">,
  members: readonly ReportedMember[],
): MoveDecision {
  const own = members.find(({ id }) => id === self.id);
  if (own === undefined || !hasMoved(own, self)) return { type: "stay" };
  const from = own.peerUrls;
  const to = self.peerUrls;
  const differs = `the cluster knows this member at ${from.join(",")}, but --initial-advertise-peer-urls is ${to.join(",")}`;
  // Never update a learner's URLs, because that can make it look like a voter. Keep checking, though: it may still be
  // promoted if another member responds at its old address.
  if (own.isLearner) return { type: "wait", reason: `${differs}, and a learner cannot change its URLs` };
  const gains = (has: (url: string) => boolean): boolean => to.some(has) && !from.some(has);
  if (gains(isLocal) || gains((url) => url.startsWith("http:")))
    return {
      type: "reject",
      reason: `${differs}, which is local or has no TLS; correct the flag, or run \`etcdctl member update\``,
    };
  const holder = members.find((member) => member !== own && sharesUrl(member, self));
  if (holder === undefined) return { type: "update", from };
  const label = formatMemberLabel(holder);
  if (holder.isLearner)
    return {
      type: "wait",
      reason: `${differs}, which learner ${label} still has; a learner cannot move, so remove it if you have added it by hand`,
    };
  const taken = new Set(members.flatMap(({ peerUrls }) => peerUrls));
  const parked = holder.peerUrls.map((url) => (to.includes(url) ? takeParkingUrl(url, taken) : url));
  if (parked.every((url) => url !== undefined)) return { type: "park", holder, to: parked };
  return {
    type: "wait",
    reason: `${differs}, which member ${label} still has; give it any other URL with \`etcdctl member update\``,
  };
}

function takeParkingUrl(url: string, taken: Set<string>): string | undefined {
  const free = PARKING_PORTS.map((port) => url.replace(/:\d+$/, `:${port}`)).find((each) => !taken.has(each));
  if (free !== undefined) taken.add(free);
  return free;
}

export function isParked({ peerUrls }: Pick<ReportedMember, "peerUrls">): boolean {
  return peerUrls.some((url) => PARKING_PORTS.some((port) => url.endsWith(`:${port}`)));
}

/**
 * Finds the peers that run at another member's listed address, and returns them with their real URLs. While a member is
 * parked, the list lacks one of the swapped addresses, so any peer that has moved counts. It leaves out a member that
 * runs on two machines, because one of them has a copy of the disk.
 * @param machines The answers of the other agents.
 */
export function findDisplacedPeers(
  own: MachineStatus,
  machines: readonly MachineStatus[],
): readonly Pick<ReportedMember, "id" | "peerUrls">[] {
  const { clusterId, members = [] } = own.member?.cluster ?? {};
  const running = machines.filter(
    ({ data, member }) => member !== undefined && data?.clusterId === clusterId,
  );
  return members.flatMap((peer) => {
    const [machine, ...others] = running.filter(({ data }) => data?.memberId === peer.id);
    if (machine === undefined || peer.id === own.data?.memberId || !hasMoved(peer, machine)) return [];
    if (others.some(({ instance }) => instance !== machine.instance)) return [];
    const isDisplaced = members.some((each) => sharesUrl(each, machine) || isParked(each));
    return isDisplaced ? { id: peer.id, peerUrls: machine.peerUrls } : [];
  });
}
