/** Decides whether a running member changes the peer URLs that its cluster has for it. Pure. */
import type { Member } from "#etcd/members/member.ts";
import { formatMemberLabel, sharesUrl } from "./decide-join.ts";
import { hasMoved } from "./decide-restart.ts";

export type MoveDecision =
  | { readonly type: "stay" }
  | { readonly type: "update"; readonly from: readonly string[] }
  | { readonly type: "wait" | "reject"; readonly reason: string };

const LOCAL = /^unix|\/\/(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1?\]):/;

/**
 * Decides whether to update the member's peer URLs. etcd ignores `--initial-advertise-peer-urls` after its first start,
 * so the flag may be stale or unset, and a change to a local or plain URL is rejected.
 * @param self This member's ID, and the peer URLs from its settings.
 */
export function decideMove(self: Pick<Member, "id" | "peerUrls">, members: readonly Member[]): MoveDecision {
  const own = members.find(({ id }) => id === self.id);
  if (own === undefined || !hasMoved(own, self)) return { type: "stay" };
  const from = own.peerUrls;
  const to = self.peerUrls;
  const differs = `the cluster knows this member at ${from.join(",")}, but --initial-advertise-peer-urls is ${to.join(",")}`;
  // Never update a learner's URLs, because that can make it look like a voter. Keep checking, though: it may still be
  // promoted if another member responds at its old address.
  if (own.isLearner) return { type: "wait", reason: `${differs}, and a learner cannot change its URLs` };
  const gains = (pattern: RegExp): boolean =>
    to.some((url) => pattern.test(url)) && !from.some((url) => pattern.test(url));
  if (gains(LOCAL) || gains(/^http:/))
    return {
      type: "reject",
      reason: `${differs}, which is local or has no TLS; correct the flag, or run \`etcdctl member update\``,
    };
  const holder = members.find((member) => member !== own && sharesUrl(member, self));
  if (holder === undefined) return { type: "update", from };
  return {
    type: "wait",
    reason: `${differs}, which member ${formatMemberLabel(holder)} still has; if that lasts, give it any other URL with \`etcdctl member update\``,
  };
}
