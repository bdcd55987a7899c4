/**
 * Shortens the first election timeout after a start. Source: etcd `server/etcdserver/server.go` (adjustTicks). Unlike
 * in etcd, one member of a new cluster campaigns immediately.
 */

import { setTimeout } from "node:timers/promises";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { FOUNDING_TERM } from "#etcd-core/members/founding.ts";
import { isMajority } from "#lib/quorum.ts";
import { NONE, type NodeId } from "#raft/message.ts";
import type { Status } from "#raft/status.ts";
import type { Engine } from "./engine.ts";

/** How long a broken connection to a leader can go unnoticed (rafthttp.ConnReadTimeout). */
const WAIT_MS = 5_000;
const STEP_MS = 20;

export interface FirstElectionOptions {
  readonly engine: Engine;
  readonly memberId: NodeId;
  readonly electionTicks: number;
  /** `--initial-election-tick-advance` */
  readonly mayAdvance: boolean;
  readonly isActive: (id: NodeId) => boolean;
  readonly signal: AbortSignal;
}

/** Campaigns at once or advances the election clock, as soon as that is safe. Never rejects. */
export async function speedUpFirstElection(options: FirstElectionOptions): Promise<void> {
  const { engine, memberId, electionTicks, mayAdvance, isActive, signal } = options;
  const { replica } = engine;
  // A single voter can campaign at once, because there is no other leader to disrupt.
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
    // Leave two ticks for a leader's first message to arrive.
    engine.advanceTicks(electionTicks - 2);
    return;
  }
}

/**
 * Whether to campaign now. Only the voter with the lowest id does, so the vote cannot split. If a leader already
 * exists, the other members ignore the campaign.
 */
function isFirstOfNewCluster(
  { config: { voters }, hardState, softState }: Status,
  memberId: NodeId,
  isActive: (id: NodeId) => boolean,
): boolean {
  const connected = voters.filter((id) => id === memberId || isActive(id)).length;
  return (
    hardState.term === FOUNDING_TERM &&
    softState.leader === NONE &&
    voters.includes(memberId) &&
    voters.every((id) => memberId <= id) &&
    isMajority(connected, voters.length)
  );
}

/** Returns the election timeout in heartbeats. It is at least 5, because the flags are rejected otherwise. */
export const getElectionTicks = ({ electionMs, heartbeatMs }: NodeConfig): number =>
  Math.trunc(electionMs / heartbeatMs);
