/** A leader that stops hands over first, so that the others need not find out (etcd `TransferLeadership`). */
import type { Logger } from "../../lib/logger.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { Member } from "../membership/member.ts";
import { NONE, type NodeId } from "../raft/message.ts";
import type { Engine } from "./engine.ts";

export interface HandOverOptions {
  readonly engine: Engine;
  readonly memberId: NodeId;
  /** Monotonic milliseconds since when a connection to the member works; undefined: none does. */
  readonly activeSince: (id: NodeId) => number | undefined;
  /** It has failed when it takes longer than an election. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}

/** Resolves when another member leads, or when it has become clear that none will soon. */
export async function handOver(options: HandOverOptions): Promise<void> {
  const { engine, memberId, activeSince, timeoutMs, logger } = options;
  const { replica } = engine;
  if (replica.leader !== memberId) return;
  const others = replica.cluster.members.filter(({ id, isLearner }) => id !== memberId && !isLearner);
  if (others.length === 0) return;
  const next = longestConnected(others, activeSince);
  if (next === undefined) {
    logger.warn("cannot hand over leadership: no other member is connected");
    return;
  }
  const fields = { "local-member-id": formatId(memberId), "transferee-member-id": formatId(next) };
  logger.info("leadership transfer starting", fields);
  engine.transferLeadership(next);
  const deadline = performance.now() + timeoutMs;
  // With nobody leading, the next one may still need this member's vote.
  while (replica.leader === memberId || replica.leader === NONE) {
    if (!engine.isUp) return;
    const left = deadline - performance.now();
    if (left <= 0) {
      logger.warn("leadership transfer failed: the others will elect a leader", fields);
      return;
    }
    await engine.leaderChangeOr(left);
  }
  logger.info("leadership transfer finished", fields);
}

function longestConnected(
  members: readonly Member[],
  activeSince: (id: NodeId) => number | undefined,
): NodeId | undefined {
  const connected = members.flatMap(({ id }) => {
    const since = activeSince(id);
    return since === undefined ? [] : [{ id, since }];
  });
  return connected.toSorted((a, b) => a.since - b.since)[0]?.id;
}
