/**
 * A member that starts need not wait a whole election timeout for a leader that is not there. Source: etcd
 * `server/etcdserver/server.go` (adjustTicks). That one member of a new cluster asks for votes at once is ours.
 */
import { setTimeout } from "node:timers/promises";
import { NONE, type NodeId } from "../raft/message.ts";
import type { Status } from "../raft/status.ts";
import type { Engine } from "./engine.ts";

/** As long as a broken connection to a leader could go unnoticed (rafthttp.ConnReadTimeout). */
const WAIT_MS = 5_000;
const STEP_MS = 20;

/** The term of what the log of a new cluster begins with: nobody leads in it. */
const BOOTSTRAP_TERM = 1;

export interface FirstElectionOptions {
  readonly engine: Engine;
  readonly memberId: NodeId;
  readonly electionTicks: number;
  /** `--initial-election-tick-advance` */
  readonly mayAdvance: boolean;
  readonly isActive: (id: NodeId) => boolean;
  readonly signal: AbortSignal;
}

/** Never rejects. */
export async function hastenFirstElection(options: FirstElectionOptions): Promise<void> {
  const { engine, memberId, electionTicks, mayAdvance, isActive, signal } = options;
  const { replica } = engine;
  // Nobody else can win, nor be disturbed.
  const { voters } = replica.status().config;
  if (voters.length === 1 && voters[0] === memberId) {
    engine.campaign();
    return;
  }
  if (!mayAdvance) return;
  for (let waited = 0; waited < WAIT_MS && !signal.aborted; waited += STEP_MS) {
    await setTimeout(STEP_MS);
    if (isFirstOfNewCluster(replica.status(), memberId, isActive)) {
      engine.campaign();
      return;
    }
    const active = replica.cluster.members.filter(({ id }) => isActive(id)).length;
    if (active <= 1) continue;
    // Two ticks are left, for a leader whose first message is on its way.
    engine.advanceTicks(electionTicks - 2);
    return;
  }
}

/**
 * Whether to ask a majority for votes now: no two members of a new cluster do, so that nobody splits them. Were there a leader
 * that this one has not heard of, the others would keep to it.
 */
function isFirstOfNewCluster(
  { config: { voters }, hardState, softState }: Status,
  memberId: NodeId,
  isActive: (id: NodeId) => boolean,
): boolean {
  const connected = voters.filter((id) => id === memberId || isActive(id)).length;
  return (
    hardState.term === BOOTSTRAP_TERM &&
    softState.leader === NONE &&
    voters.includes(memberId) &&
    voters.every((id) => memberId <= id) &&
    connected > voters.length / 2
  );
}
