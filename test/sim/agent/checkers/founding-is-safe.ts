/** Whatever the service says, a machine founds only a whole cluster of real machines, once, and inside the window. */
import type { Cluster } from "../etcd/cluster.ts";
import type { Host } from "../host.ts";

export function checkFounder(host: Host, cluster: Cluster, memberId: string): void {
  const { world, name, flags, clockAheadMs, volume } = host;
  const { settings, time, clusters, service } = world;
  const { members } = cluster.first;
  const { report } = volume.memory;
  const message = `${name} founds ${cluster.id}`;
  world.check(time.now + clockAheadMs <= settings.foundingWindowMs, "inside-the-window", message);
  world.check(!flags.joinOnly, "join-only", message);
  world.check(members.length === settings.size && memberId !== "", "full-size", message);
  world.check(
    members.every(({ peerUrls }) => peerUrls.every((url) => world.urls.has(url))),
    "no-foreign-member",
    message,
  );
  world.check(report === undefined || report.clusterId === cluster.id, "no-known-rival", message);
  for (const { peerUrls } of members) {
    const peer = world.network.findMember(host, peerUrls[0])?.data;
    world.check(peer === undefined || peer.cluster === cluster, "no-known-rival", message);
    world.check(peer?.applied.removedIds.includes(memberId) !== true, "not-removed", message);
  }
  world.check(!service.isHonest || (clusters[0] ?? cluster) === cluster, "one-founding", message);
  world.check(
    !world.startedIds.has(memberId),
    "votes-once",
    `${message}, and its member has had another disk`,
  );
}
