/** Transfers leadership. Source: etcd `server/etcdserver/server.go` (MoveLeader, TransferLeadership). */

import { once } from "node:events";
import type { Logger } from "pino";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { NONE, type NodeId } from "#raft/message.ts";
import type { LeadershipOperations } from "../api/v3/v3-node.ts";
import type { Engine } from "./engine.ts";

export class LeadershipTransfer implements LeadershipOperations {
  readonly #engine: Engine;
  readonly #log: Logger;

  constructor(engine: Engine, logger: Logger) {
    this.#engine = engine;
    this.#log = logger;
  }

  async transferLeadership(to: NodeId, signal: AbortSignal): Promise<void> {
    const engine = this.#engine;
    if (!engine.isLeader) throw RPC_ERRORS.notLeader;
    const member = engine.replica.cluster.member(to);
    if (member === undefined || member.isLearner) throw RPC_ERRORS.badLeaderTransferee;
    const self = formatId(engine.memberId);
    const fields = {
      "local-member-id": self,
      "current-leader-member-id": self,
      "transferee-member-id": formatId(to),
    };
    this.#log.info(fields, MSG.transferStarting);
    engine.input((replica) => replica.transferLeadership(to));
    while (engine.leader !== to) {
      if (signal.aborted) throw RPC_ERRORS.leaderTransferTimeout;
      if (!engine.isUp) throw RPC_ERRORS.stopped;
      await once(engine.leaderChangeSignal, "abort", { signal }).catch(() => undefined);
    }
    this.#log.info(fields, MSG.transferFinished);
  }

  /**
   * Transfers leadership to the voter that has been connected longest, so that a shutdown does not leave the cluster
   * waiting for an election. Gives up after one election timeout.
   */
  async transferBeforeShutdown(): Promise<void> {
    const engine = this.#engine;
    const voters = engine.peers.filter(({ isLearner }) => !isLearner);
    if (!engine.isLeader || voters.length === 0) return;
    const connected = voters.flatMap(({ id }) => {
      const since = engine.transport.activeSince(id);
      return since === undefined ? [] : [{ id, since }];
    });
    const to = connected.toSorted((a, b) => a.since - b.since)[0]?.id;
    if (to === undefined) {
      this.#log.warn("cannot hand over leadership: no other member is connected");
      return;
    }
    const fields = { "local-member-id": formatId(engine.memberId), "transferee-member-id": formatId(to) };
    this.#log.info(fields, MSG.transferStarting);
    engine.input((replica) => replica.transferLeadership(to));
    const deadline = performance.now() + engine.electionTimeoutMs;
    // Keep running while there is no leader: the candidate may need this member's vote.
    while (engine.isLeader || engine.leader === NONE) {
      if (!engine.isUp) return;
      const left = deadline - performance.now();
      if (left <= 0) {
        this.#log.warn(fields, "leadership transfer failed: the other members will elect a leader");
        return;
      }
      await engine.waitForLeaderChange(left);
    }
    this.#log.info(fields, MSG.transferFinished);
  }
}
