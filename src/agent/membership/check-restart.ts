/** Asks the peers whether this machine's member may start with the data on its disk. */

import { sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { assert } from "#lib/assert.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { ClusterMembers, DataStatus } from "../rules/machine-status.ts";
import {
  decideRestart,
  type OwnData,
  type RestartDecision,
  rejectIfUnused,
  START,
} from "../rules/membership/decide-restart.ts";
import { chooseTarget } from "../rules/next-step.ts";
import type { LocalState } from "../state/local-state.ts";
import { withConnection, withScope } from "../system/abort.ts";
import { toNewcomer } from "./join-cluster.ts";
import { Restart } from "./restart.ts";

/** A member with data starts after this long, even if the service has not answered. */
const READ_MS = 2000;

export interface RestartCheck {
  readonly data: DataStatus;
  /** A cluster that has called this machine's agent but does not list its member at this address. */
  readonly introduction?: ClusterMembers | undefined;
  /** Set for a dry run, which does not take the cluster's lock. */
  readonly isDry: boolean;
}

/**
 * Decides whether the member may start. For intact data, it only asks the peers in the data's own member list, or a
 * cluster that has called this agent. It never asks machines that only a report names, because a report can be forged.
 */
export async function checkRestart(
  local: LocalState,
  check: RestartCheck,
  signal: AbortSignal,
): Promise<RestartDecision> {
  try {
    return await withScope(signal, (scope) => evaluateRestart(local, check, scope));
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    // Intact data starts even with a wrong secret or wrong credentials. The upkeep logs those errors later.
    const { damage } = check.data;
    return damage === undefined ? START : { type: "wait", reason: `${damage}, and ${error.message}` };
  }
}

/** Runs `checkRestart`, and stores a removal, because the cluster may have no quorum at the next check. */
export async function checkAndStoreRemoval(
  local: LocalState,
  check: RestartCheck,
  signal: AbortSignal,
): Promise<RestartDecision> {
  const decision = await checkRestart(local, check, signal);
  signal.throwIfAborted();
  const { clusterId, memberId, members, generation, damage } = check.data;
  // Damaged data is checked against the token's report, which can be forged, so that answer must not last.
  const removal = "removal" in decision && damage === undefined ? decision.removal : undefined;
  if (removal !== undefined && clusterId !== undefined && memberId !== undefined)
    local.store.remember((state) => ({
      ...state,
      member: { clusterId, memberId, members, generation, removal },
    }));
  return decision;
}

async function evaluateRestart(
  local: LocalState,
  { data, introduction, isDry }: RestartCheck,
  signal: AbortSignal,
): Promise<RestartDecision> {
  const { machine, token, store } = local;
  const clock = machine.clock(signal);
  // Only the first start with a token asks the service, so that the service cannot block later ones.
  if (store.current.token !== token.name && token.report === undefined) {
    const shown = await Promise.race([
      token.read().catch(() => undefined),
      clock.sleep(READ_MS).then(() => undefined),
    ]);
    const decision =
      shown === undefined || shown.report !== undefined
        ? START
        : rejectIfUnused(machine.contact, shown, clock.date());
    if (decision.type !== "start" && data.state === "intact") return decision;
  }

  const target = chooseTarget(store.current.lineage, token.report);
  const isUnpromoted = local.countUnpromoted(data.clusterId) > 0 && target?.clusterId === data.clusterId;
  // If an unpromoted learner's log does not include its own addition yet, the log holds no vote, and it may not name
  // any peer that we could ask.
  const lacksLog = isUnpromoted && !data.members.some(({ id }) => id === data.memberId);
  const other = data.state === "intact" && !lacksLog ? introduction : (introduction ?? target);
  const clusterId = other?.clusterId ?? data.clusterId;
  const self = {
    ...toNewcomer(machine, token.size ?? 0),
    data: toOwnData(data, clusterId),
    clusterId: clusterId ?? "0",
    // A learner's data is only a partial copy, so it may be moved aside without `--rejoin`.
    rejoin: machine.policy.rejoin || (isUnpromoted && clusterId === data.clusterId),
    lacksLog,
  };
  if (clusterId === undefined) return decideRestart(self, undefined);

  const listUrls = (members: ClusterMembers["members"]): readonly string[] =>
    members.filter((member) => !sharesUrl(member, self)).flatMap(({ peerUrls }) => peerUrls);
  const network = machine.openMembers(local.askAgent, signal);
  const allUrls = [...new Set(listUrls([...data.members, ...(other?.members ?? [])]))];
  const listMembers = (id: string): Promise<readonly ReportedMember[] | undefined> => {
    const queryPeer = async (url: string): Promise<readonly ReportedMember[]> => {
      const [view] = await network.readMemberLists([url]);
      if (view?.clusterId !== id) throw new Error(`${url} is no peer`);
      return view.members;
    };
    return Promise.any(allUrls.map(queryPeer)).catch(() => undefined);
  };
  const cluster = network.openCluster({ id: self.clusterId, peerUrls: allUrls });
  const io = {
    cluster,
    listMembers,
    isServing: (member: ReportedMember) => network.isServing(member),
    clock,
  };
  return withConnection(cluster, signal, () => new Restart(self, io).decide(isDry));
}

function toOwnData({ damage, clusterId, memberId }: DataStatus, targetId: string | undefined): OwnData {
  const isOwn = memberId !== undefined && clusterId === targetId;
  if (damage !== undefined)
    return { type: "damaged", reason: damage, memberId: isOwn ? memberId : undefined };
  assert(clusterId !== undefined && memberId !== undefined, () => "intact data has IDs");
  return { type: "member", clusterId, memberId };
}

/**
 * Returns the other members' peer URLs from the list of a cluster that has called this machine's agent. If a member and
 * all its peers have moved, that is the only way for it to find them. Returns undefined if that cluster does not have
 * this member, or if the member still runs at its listed address.
 */
export async function findMovedPeers(
  { machine, data, askOtherAgent }: LocalState,
  { clusterId, members }: ClusterMembers,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  const own = members.find(({ id }) => id === data?.memberId);
  if (own === undefined || clusterId !== data?.clusterId) return undefined;
  // The check before the start did not reach any peer, so it could not rule out that this disk is a copy.
  const isCopy = await withScope(signal, (scope) => machine.openMembers(askOtherAgent, scope).isServing(own));
  return isCopy ? undefined : members.filter((member) => member !== own).flatMap(({ peerUrls }) => peerUrls);
}
