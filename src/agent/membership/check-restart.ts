/** Asks the peers whether the data on this machine may start. */
import type { Member } from "#etcd/members/member.ts";
import { isExpected } from "#lib/errors.ts";
import { sharesUrl } from "../rules/decide-join.ts";
import {
  decideRestart,
  type OwnData,
  type RestartDecision,
  rejectIfUnused,
  START,
} from "../rules/decide-restart.ts";
import type { ClusterMembers, DataStatus } from "../rules/machine-status.ts";
import { chooseTarget } from "../rules/next-step.ts";
import type { LocalMachine } from "../state/local-machine.ts";
import { closing } from "../support/closing.ts";
import { withScope } from "../support/with-scope.ts";
import { toNewcomer } from "./join-cluster.ts";
import { Restart } from "./restart.ts";

/** A member with data starts after this long, even if the service has not answered. */
const READ_MS = 2000;

export interface RestartCheck {
  readonly data: DataStatus;
  /** A cluster that has called this machine's agent. */
  readonly introduction?: ClusterMembers | undefined;
  /** Takes no lock. */
  readonly isDry: boolean;
}

/** Intact data is judged only by its own peers, or by a cluster that has called, and never by those that a report names. */
export async function checkRestart(
  local: LocalMachine,
  check: RestartCheck,
  signal: AbortSignal,
): Promise<RestartDecision> {
  try {
    return await withScope(signal, (scope) => judge(local, check, scope));
  } catch (error) {
    if (!isExpected(error)) throw error;
    // A member starts even with a wrong secret or wrong credentials, and the work beside it logs them.
    const { damage } = check.data;
    return damage === undefined ? START : { type: "wait", reason: `${damage}, and ${error.message}` };
  }
}

async function judge(
  local: LocalMachine,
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
  // Such a log has not reached the learner's own addition, so it holds no vote, and may name no peer to ask.
  const lacksLog = isUnpromoted && !data.members.some(({ id }) => id === data.memberId);
  const other = data.state === "intact" && !lacksLog ? introduction : (introduction ?? target);
  const clusterId = other?.clusterId ?? data.clusterId;
  const self = {
    ...toNewcomer(machine, token.size ?? 0),
    data: toOwnData(data),
    clusterId: BigInt(`0x${clusterId ?? 0}`),
    // The data of a learner is only a partial copy, so moving it aside needs nobody's consent.
    rejoin: machine.policy.rejoin || (isUnpromoted && clusterId === data.clusterId),
    lacksLog,
  };
  if (clusterId === undefined) return decideRestart(self, undefined);

  const listUrls = (members: ClusterMembers["members"]): readonly string[] =>
    members.filter((member) => !sharesUrl(member, self)).flatMap(({ peerUrls }) => peerUrls);
  const network = machine.openMembers(local.askAgent, signal);
  const allUrls = [...new Set(listUrls([...data.members, ...(other?.members ?? [])]))];
  const listMembers = (id: bigint): Promise<readonly Member[] | undefined> => {
    const ask = async (url: string): Promise<readonly Member[]> => {
      const [view] = await network.views([url]);
      if (view?.clusterId !== id) throw new Error(`${url} is no peer`);
      return view.members;
    };
    return Promise.any(allUrls.map(ask)).catch(() => undefined);
  };
  const cluster = network.openCluster({ id: self.clusterId, peerUrls: allUrls });
  const ports = { cluster, listMembers, isServing: (member: Member) => network.isServing(member), clock };
  return closing(cluster, signal, () => new Restart(self, ports).decide(isDry));
}

function toOwnData({ damage, clusterId, memberId }: DataStatus): OwnData {
  if (damage !== undefined) return { type: "damaged", reason: damage };
  return { type: "member", clusterId: BigInt(`0x${clusterId}`), nodeId: BigInt(`0x${memberId}`) };
}
