/**
 * Tells the cluster the new address of a running member. Until then, the member can still dial its peers and get their
 * responses.
 */

import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError, formatProblem, RefusedError } from "#lib/errors.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Cluster, KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import type { AgentSettings } from "../member/agent-settings.ts";
import { openClusterAccess } from "../member/cluster-access.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import type { ClusterLocation } from "../ports/network.ts";
import { decideMove } from "../rules/decide-move.ts";
import { hasMoved } from "../rules/decide-restart.ts";
import { JOIN_RECORD_KEY } from "../rules/join-record.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { createWaitLog } from "../support/wait-log.ts";
import { withConnection } from "../support/with-connection.ts";
import { POLL_MS } from "./replacement.ts";
import { type MemberSearch, verifyMember } from "./verify-member.ts";
import { withClusterErrors } from "./with-cluster-errors.ts";

const TIMEOUT_MS = 5000;
/**
 * The pause between attempts if the member's own list shows no move. We still confirm that with the cluster, because
 * the member may still be replaying its log.
 */
const QUIET_MS = 30_000;
const ALL_MOVED_ADVICE =
  "the update needs a quorum, so if all members have moved, restore one address or run `quorate recover`";

/**
 * Updates the member's peer URLs if they have changed. It runs only once per start, so that two copies of a member
 * cannot keep overwriting each other's URLs. It takes no lock, because it does not change the quorum.
 * @param own This member's entry in its own member list.
 * @throws RefusedError if the operator must act.
 */
export async function updatePeerUrls(
  { member, credentials }: AgentSettings,
  context: AgentContext,
  { id: clusterId, peerUrls }: ClusterLocation,
  own: Member,
  signal: AbortSignal,
): Promise<void> {
  const { machine, askAgent } = context;
  const { logger } = machine;
  const { now, sleep } = machine.clock(signal);
  const access = openClusterAccess(member, credentials);
  const probe = new PeerProbe(access, signal, askAgent);
  const search = { clusterId, peerUrls, leaderId: undefined, failedId: undefined, access, probe };
  const wait = createWaitLog(logger, now, "waiting to update this member's peer URLs");
  const self = { id: own.id, peerUrls: member.advertisePeerUrls };
  let isDue = hasMoved(own, self);
  const attempt = async (connection: MemberConnection): Promise<void> => {
    const getDeadline = (): number => performance.now() + TIMEOUT_MS;
    // etcd 3.4 has no linearizable member list, but the list is current after a linearizable read.
    await connection.call(KV.Range, newRangeRequest({ key: Buffer.from(JOIN_RECORD_KEY) }), getDeadline());
    const { members } = await connection.call(Cluster.MemberList, { linearizable: true }, getDeadline());
    const decision = decideMove(self, members);
    if (decision.type === "stay") return;
    isDue = true;
    if (decision.type === "reject") throw new RefusedError("member_moved", decision.reason);
    if (decision.type !== "update") throw new EnvironmentError("member_moved", decision.reason);
    await checkNewUrls(search, self.peerUrls);
    await connection.call(Cluster.MemberUpdate, self, getDeadline());
    logger.info("updated this member's peer URLs", { from: decision.from, to: self.peerUrls });
  };
  for (; ; await sleep(isDue ? POLL_MS : QUIET_MS)) {
    try {
      const current = { ...search, peerUrls: context.introducedUrls ?? peerUrls };
      const connection = await connect(current, member.advertiseClientUrls, own.id, signal);
      return await withConnection(connection, signal, () =>
        withClusterErrors(undefined, attempt(connection)),
      );
    } catch (error) {
      if (error instanceof RefusedError && !isDue) return;
      if (!(error instanceof EnvironmentError)) throw error;
      signal.throwIfAborted();
      const advice = error.code === "no_leader" ? ALL_MOVED_ADVICE : error.advice;
      if (isDue) wait(formatProblem({ problem: error.problem, advice }));
    }
  }
}

/**
 * Checks that a new URL reaches this cluster. A URL that does not work, or that the certificate does not cover, would
 * cut the member off.
 */
async function checkNewUrls({ probe, clusterId }: MemberSearch, urls: readonly string[]): Promise<void> {
  const answers = await Promise.all(urls.map((url) => probe.readMembers(url)));
  if (answers.some((answer) => "clusterId" in answer && answer.clusterId === clusterId)) return;
  const reasons = answers.map((answer) => ("text" in answer ? answer.text : "another cluster answers there"));
  throw new EnvironmentError(
    "member_moved",
    `this member is not reachable at ${urls.join(",")}: ${reasons.join("; ")}`,
    {
      advice: "check --initial-advertise-peer-urls, --listen-peer-urls and the names in the peer certificate",
    },
  );
}

/**
 * Connects to this machine's own member, which is the only one that can verify a leader that has moved. Falls back to
 * another member, because this one cannot serve requests while it needs a snapshot.
 */
async function connect(
  search: MemberSearch,
  clientUrls: readonly string[],
  memberId: bigint,
  signal: AbortSignal,
): Promise<MemberConnection> {
  const { access, clusterId } = search;
  for (const url of clientUrls.filter(access.allowsClient)) {
    const connection = new MemberConnection(url, { ...access, identity: { clusterId, memberId } });
    const close = (): void => connection.close();
    signal.addEventListener("abort", close);
    try {
      await connection.verify();
      return connection;
    } catch {
      close();
      signal.throwIfAborted();
    } finally {
      signal.removeEventListener("abort", close);
    }
  }
  return verifyMember(search);
}
