/** The calls with which an agent corrects the peer URLs in the member list. Each of them can be cut short. */
import type { MoveIo } from "#agent/membership/update-peer-urls.ts";
import { isParked } from "#agent/rules/membership/decide-move.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { Host } from "../host.ts";
import type { Process } from "../process.ts";
import type { EtcdMember } from "./etcd-member.ts";
import { changeMember } from "./log.ts";

export function createMoveIo(host: Host, process: Process, signal: AbortSignal): MoveIo {
  const { world, member } = host;
  const { network, random } = world;
  const findLeader = async (urls: readonly string[]): Promise<EtcdMember> => {
    await process.sleep(random.between(1, world.shouldInject("delayedCall", 200) ? 4000 : 30), signal);
    const peers = urls.map((url) => network.findMember(host, url));
    const leader = peers.find((peer) => peer?.data.cluster === member?.data.cluster && peer?.leader)?.leader;
    if (!leader?.confirm()) throw new EnvironmentError("no_leader", "no member that has a leader answers");
    return leader;
  };
  return {
    withMemberList: ({ peerUrls }, work) =>
      work({
        read: async () => (await findLeader(peerUrls)).data.last.members,
        async update({ id, peerUrls: to }) {
          const leader = await findLeader(peerUrls);
          const { last } = leader.data;
          const others = last.members.filter((each) => each.id !== id);
          if (others.some((each) => each.peerUrls[0] === to[0]))
            throw new EnvironmentError("unavailable", "the peer URL exists");
          if (!leader.propose(changeMember(last, id, { peerUrls: to })))
            throw new EnvironmentError("unavailable", "the request has timed out");
          world.states.add(isParked({ peerUrls: to }) ? "member parked" : "address updated");
          if (world.shouldInject("crashAfter", 300)) process.kill();
        },
      }),
    checkNewUrls: () => Promise.resolve(),
    listensOn: () => true,
    async relay({ to }) {
      const peer = network.findMember(host, to.peerUrls[0]);
      if (member === undefined || peer?.id !== to.id) return;
      world.states.add("messages relayed");
      member.relayedPeers.add(peer);
      try {
        while (network.findMember(host, to.peerUrls[0]) === peer && !peer.dials(member))
          await process.sleep(500, signal);
      } finally {
        member.relayedPeers.delete(peer);
      }
    },
  };
}
