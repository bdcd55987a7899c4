/** A member of a replaced cluster stops once the new cluster has a route to it, whatever excuse the split had. */
import { findReplaced } from "#agent/rules/lineage.ts";
import type { EtcdMember } from "../etcd/etcd-member.ts";

/**
 * How long a replaced member may keep running. At a new address it takes longer, because the member must first announce
 * itself, and the new cluster must read the announcement.
 */
const LIMIT_MS = { known: 20_000, moved: 90_000 };
const reachableSinceMs = new WeakMap<EtcdMember, number>();

export function checkFence(old: EtcdMember): void {
  const { world, url, name, agentPort } = old.host;
  const { time, network, enabled, service } = world;
  if (old.data.cluster === world.clusters.at(-1)) return;
  const isLossy = enabled.has("lostCall") || enabled.has("delayedCall");
  for (const { host, data } of old.isActive && !isLossy ? world.leaders : []) {
    const replaced = findReplaced(data.cluster.recovery?.lineage, old.data.cluster.id);
    if (replaced === undefined || !network.hasRoute(host, old.host, "agent")) continue;
    const isKnown = replaced.contacts.some(
      (each) => each.peerUrls.includes(url) && each.agentPort === agentPort,
    );
    if (!isKnown && (enabled.size > 0 || service.isDown)) continue;
    const sinceMs = reachableSinceMs.get(old) ?? time.now;
    reachableSinceMs.set(old, sinceMs);
    return world.check(
      time.now - sinceMs < LIMIT_MS[isKnown ? "known" : "moved"],
      "replaced-stops",
      `${name} still runs, although ${host.name} reaches it`,
    );
  }
  reachableSinceMs.delete(old);
}
