/** Tells the cluster the new address of a running member. The member reaches its peers meanwhile, and they answer. */

import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError, formatProblem, RefusedError } from "#lib/errors.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Cluster, KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import type { AgentSettings } from "../member/agent-settings.ts";
import { clusterAccess } from "../member/cluster-access.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import type { ClusterLocation } from "../ports/network.ts";
import { decideMove } from "../rules/decide-move.ts";
import { hasMoved } from "../rules/decide-restart.ts";
import { JOIN_RECORD_KEY } from "../rules/join-record.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { closing } from "../support/closing.ts";
import { waitLog } from "../support/wait-log.ts";
import { explained } from "./explained.ts";
import { POLL_MS } from "./replacement.ts";
import { type Search, verifyMember } from "./verify-member.ts";

const TIMEOUT_MS = 5000;
/** The pause of a member whose own list shows no change. That list may still be replayed, so the cluster confirms it. */
const QUIET_MS = 30_000;
const ALL_MOVED_ADVICE =
  "the update needs a quorum, so if all members have moved, restore one address or run `quorate recover`";

/**
 * Runs once for each start, so two copies of a member cannot take turns. It changes no quorum, and takes no lock.
 * @param own The member as its own list has it.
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
  const access = clusterAccess(member, credentials);
  const probe = new PeerProbe(access, signal, askAgent);
  const search = { clusterId, peerUrls, leaderId: undefined, failedId: undefined, access, probe };
  const wait = waitLog(logger, now, "waiting to update this member's peer URLs");
  const self = { id: own.id, peerUrls: member.advertisePeerUrls };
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
    await checkNewUrls(search, self.peerUrls);
    await connection.call(Cluster.MemberUpdate, self, deadline());
    logger.info("updated this member's peer URLs", { from: decision.from, to: self.peerUrls });
  };
  for (; ; await sleep(isDue ? POLL_MS : QUIET_MS)) {
    try {
      const current = { ...search, peerUrls: context.introducedUrls ?? peerUrls };
      const connection = await connect(current, member.advertiseClientUrls, own.id, signal);
      return await closing(connection, signal, () => explained(undefined, attempt(connection)));
    } catch (error) {
      if (error instanceof RefusedError && !isDue) return;
      if (!(error instanceof EnvironmentError)) throw error;
      signal.throwIfAborted();
      const advice = error.code === "no_leader" ? ALL_MOVED_ADVICE : error.advice;
      if (isDue) wait(formatProblem({ problem: error.problem, advice }));
    }
  }
}

/** A URL that does not work, or whose certificate does not name it, would cut the member off. */
async function checkNewUrls({ probe, clusterId }: Search, urls: readonly string[]): Promise<void> {
  const answers = await Promise.all(urls.map((url) => probe.members(url)));
  if (answers.some((answer) => "clusterId" in answer && answer.clusterId === clusterId)) return;
  const reasons = answers.map((answer) => ("text" in answer ? answer.text : "another cluster answers there"));
  throw new EnvironmentError(
    "member_moved",
    `${urls.join(",")} does not lead to this member: ${reasons.join("; ")}`,
    {
      advice: "check --initial-advertise-peer-urls, --listen-peer-urls and the names in the peer certificate",
    },
  );
}

/** This member comes first, because only it can verify a leader that has moved. It cannot serve while it needs a snapshot. */
async function connect(
  search: Search,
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
      await connection.prove();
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
