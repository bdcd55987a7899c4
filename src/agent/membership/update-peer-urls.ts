/** Tells the cluster the new address of a running member. The member reaches its peers meanwhile, and they answer. */

import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Cluster, KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { clusterAccess } from "../member/cluster-access.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { decideMove } from "../rules/decide-move.ts";
import { hasMoved } from "../rules/decide-restart.ts";
import { JOIN_RECORD_KEY } from "../rules/join-record.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import { waitLog } from "../support/wait-log.ts";
import { explained } from "./explained.ts";
import { POLL_MS } from "./replacement.ts";
import { peerUrlsOf, verifyMember } from "./verify-member.ts";

const TIMEOUT_MS = 5000;
/** The pause of a member whose own list shows no change. That list may still be replayed, so the cluster confirms it. */
const QUIET_MS = 30_000;
const NO_QUORUM =
  "cannot update the peer URLs; that needs a quorum, so if all members have moved, restore one address or run `quorate recover`";

/**
 * Runs once for each start, so two copies of a member cannot take turns. It changes no quorum, and takes no lock.
 * @param own From the answer at the advertised peer URL, which proves that the URL and its certificate work.
 * @throws RefusedError if the operator must act.
 */
export async function updatePeerUrls(options: JoinerOptions, clusterId: bigint, own: Member): Promise<void> {
  const { config, logger, signal } = options;
  const { now, sleep } = clockUntil(signal);
  const wait = waitLog(logger, now, "waiting to update this member's peer URLs");
  const self = { id: own.id, peerUrls: config.advertisePeerUrls };
  let isDue = hasMoved(own, self);
  const attempt = async (connection: MemberConnection): Promise<void> => {
    const deadline = (): number => performance.now() + TIMEOUT_MS;
    // etcd 3.4 has no linearizable member list, but the list is current after a linearizable read.
    await connection.call(KV.Range, newRangeRequest({ key: Buffer.from(JOIN_RECORD_KEY) }), deadline());
    const { members } = await connection.call(Cluster.MemberList, { linearizable: true }, deadline());
    const decision = decideMove(self, members);
    if (decision.type === "stay") return;
    isDue = true;
    if (decision.type === "refuse") throw new RefusedError("member_moved", decision.reason);
    if (decision.type !== "update") throw new EnvironmentError("member_moved", decision.reason);
    await connection.call(Cluster.MemberUpdate, self, deadline());
    logger.info("updated this member's peer URLs", { from: decision.from, to: self.peerUrls });
  };
  for (; ; await sleep(isDue ? POLL_MS : QUIET_MS)) {
    try {
      const connection = await explained(NO_QUORUM, connect(options, clusterId, own.id));
      return await closing(connection, signal, () => explained(NO_QUORUM, attempt(connection)));
    } catch (error) {
      if (error instanceof RefusedError && !isDue) return;
      if (!(error instanceof EnvironmentError)) throw error;
      if (isDue) wait(error.message);
    }
  }
}

/** This member comes first, because only it can verify a leader that has moved. It cannot serve while it needs a snapshot. */
async function connect(
  { config, credentials, signal }: JoinerOptions,
  clusterId: bigint,
  memberId: bigint,
): Promise<MemberConnection> {
  const access = clusterAccess(config, credentials);
  for (const url of config.advertiseClientUrls.filter(access.allowsClient)) {
    const connection = new MemberConnection(url, { ...access, identity: { clusterId, memberId } });
    if (
      await connection.prove().then(
        () => true,
        () => false,
      )
    )
      return connection;
    connection.close();
  }
  const probe = new PeerProbe(config, access, [], signal);
  const peerUrls = (await probe.views(config.advertisePeerUrls)).flatMap(({ members }) =>
    peerUrlsOf(members),
  );
  return verifyMember({ clusterId, peerUrls, leaderId: undefined, failedId: undefined, access, probe });
}
