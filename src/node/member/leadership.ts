/** Hands leadership over to a member of one's choice. Source: etcd `server/etcdserver/server.go` (MoveLeader). */
import { once } from "node:events";
import type { Logger } from "../../lib/logger.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import type { Engine } from "./engine.ts";

export interface MoveLeaderOptions {
  readonly engine: Engine;
  readonly memberId: bigint;
  /** Ends the waiting. */
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** Resolves when `to` leads. @throws RpcError notLeader, badLeaderTransferee, leaderTransferTimeout, stopped */
export async function moveLeader(to: bigint, options: MoveLeaderOptions): Promise<void> {
  const { engine, memberId, signal, logger } = options;
  const { replica } = engine;
  if (replica.leader !== memberId) throw RPC_ERRORS.notLeader;
  const member = replica.cluster.member(to);
  if (member === undefined || member.isLearner) throw RPC_ERRORS.badLeaderTransferee;
  const fields = {
    "local-member-id": formatId(memberId),
    "current-leader-member-id": formatId(memberId),
    "transferee-member-id": formatId(to),
  };
  logger.info("leadership transfer starting", fields);
  engine.transferLeadership(to);
  while (replica.leader !== to) {
    if (signal.aborted) throw RPC_ERRORS.leaderTransferTimeout;
    if (!engine.isUp) throw RPC_ERRORS.stopped;
    await once(engine.sameLeader, "abort", { signal }).catch(() => undefined);
  }
  logger.info("leadership transfer finished", fields);
}
