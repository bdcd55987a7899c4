/**
 * Proposes membership changes, after checking that they keep the quorum (`--strict-reconfig-check`). Source: etcd
 * `server/etcdserver/server.go` (AddMember, RemoveMember, UpdateMember, PromoteMember).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext, encodePromoteContext } from "#etcd-api/peers/member-json.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import {
  type ClusterHealth,
  checkAdd,
  checkPromote,
  checkRemove,
  lacksQuorum,
} from "#etcd-core/cluster/reconfig-check.ts";
import { CHECK_REJECTIONS, type CheckRejection } from "#etcd-core/cluster/rejection.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import { unreachable } from "#lib/assert.ts";
import { NO_BYTES, type NodeId } from "#raft/message.ts";
import type { Status } from "#raft/status.ts";
import type { ClusterOperations } from "../api/v3/v3-node.ts";
import type { PromoteResult } from "../peer/interfaces.ts";
import { ApiError } from "../replica/api-error.ts";
import type { Engine } from "./engine.ts";
import type { NodeMetrics } from "./node-metrics.ts";

/** The pause between attempts to reach the leader. */
const RETRY_MS = 50;

export interface MemberChangesOptions {
  readonly engine: Engine;
  /** `--strict-reconfig-check`. */
  readonly isStrict: boolean;
  readonly metrics: Pick<NodeMetrics, "learnerPromoted" | "learnerNotPromoted">;
  readonly logger: Logger;
  /** Forwards a promotion to one of the leader's peer URLs. Never rejects. */
  readonly forwardPromote: (peerUrl: string, id: NodeId, token: string | undefined) => Promise<PromoteResult>;
}

export class MemberChanges implements ClusterOperations {
  readonly #options: MemberChangesOptions;
  readonly #engine: Engine;

  constructor(options: MemberChangesOptions) {
    this.#options = options;
    this.#engine = options.engine;
  }

  async addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member> {
    if (this.#options.isStrict) throwIfRejected(checkAdd(this.#getHealth(), isLearner));
    const member = createAddedMember(peerUrls.toSorted(), isLearner, Math.floor(Date.now() / 1000));
    await this.#engine.changeMembers({
      type: isLearner ? "addLearnerNode" : "addNode",
      nodeId: member.id,
      context: encodeMemberContext(member),
    });
    if (lacksQuorum(this.#engine.members.filter((each) => !each.isLearner))) {
      this.#options.logger.warn(
        { "added-peer-peer-urls": member.peerUrls },
        "the cluster has no quorum until the new member starts; if it cannot start, restart this member once with --force-new-cluster",
      );
    }
    return member;
  }

  async removeMember(id: NodeId): Promise<void> {
    if (this.#options.isStrict) throwIfRejected(checkRemove(this.#getHealth(), id));
    await this.#engine.changeMembers({ type: "removeNode", nodeId: id, context: NO_BYTES });
  }

  async updateMember(id: NodeId, peerUrls: readonly string[]): Promise<void> {
    // Older etcd members treat a learner as a voter unless the update repeats the flag.
    const isLearner = this.#engine.replica.cluster.member(id)?.isLearner ?? false;
    const member = { id, peerUrls: peerUrls.toSorted(), isLearner, name: "", clientUrls: [] };
    const context = encodeMemberContext(member);
    await this.#engine.changeMembers({ type: "updateNode", nodeId: id, context });
  }

  /** Promotes a learner if this member is the leader. Only the leader knows a learner's progress. */
  async promote(id: NodeId): Promise<PromoteResult> {
    const status = this.#engine.replica.status();
    if (status.softState.role !== "leader") return { type: "failed", message: RPC_ERRORS.notLeader.message };
    const result = await this.#promoteHere(id, status);
    const { metrics } = this.#options;
    if (result.type === "promoted") metrics.learnerPromoted();
    else metrics.learnerNotPromoted(toPromoteError(result).message);
    return result;
  }

  async #promoteHere(id: NodeId, status: Status): Promise<PromoteResult> {
    const { replica } = this.#engine;
    const { members } = replica.cluster;
    const member = replica.cluster.member(id);
    if (member === undefined) return { type: "idNotFound" };
    if (!member.isLearner) return { type: "notLearner" };
    const getMatchIndex = (wanted: NodeId): number | undefined =>
      status.members.find((each) => each.id === wanted)?.match;
    const rejection = checkPromote(
      members,
      getMatchIndex(id),
      getMatchIndex(this.#engine.memberId) ?? 0,
      this.#options.isStrict,
    );
    if (rejection === "idNotFound" || rejection === "learnerNotReady") return { type: rejection };
    if (rejection !== undefined) return { type: "failed", message: CHECK_REJECTIONS[rejection] };
    try {
      await this.#engine.changeMembers({ type: "addNode", nodeId: id, context: encodePromoteContext(id) });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.reason === "idNotFound" || error.reason === "notLearner") return { type: error.reason };
      return { type: "failed", message: error.message };
    }
    return { type: "promoted", members: replica.cluster.members };
  }

  async promoteMember(id: NodeId, token?: string): Promise<void> {
    const { engine, forwardPromote } = this.#options;
    const deadline = performance.now() + engine.requestTimeoutMs;
    while (performance.now() < deadline) {
      if (!engine.isUp) throw RPC_ERRORS.stopped;
      const { replica } = engine;
      const leader = replica.cluster.member(replica.leader);
      if (leader === undefined) {
        await engine.waitForLeaderChange(engine.electionTimeoutMs);
      } else if (engine.isLeader) {
        const result = await this.promote(id);
        if (result.type !== "failed" || result.message !== RPC_ERRORS.notLeader.message) {
          throwUnlessPromoted(result);
          return;
        }
      } else {
        for (const url of leader.peerUrls) {
          const result = await forwardPromote(url, id, token);
          if (result.type === "failed") continue;
          throwUnlessPromoted(result);
          return;
        }
        await sleep(RETRY_MS);
      }
    }
    throw RPC_ERRORS.timeout;
  }

  #getHealth(): ClusterHealth {
    return {
      self: this.#engine.memberId,
      nowMs: performance.now(),
      members: this.#engine.members,
      activeSince: (id) => this.#engine.transport.activeSince(id),
    };
  }
}

function throwUnlessPromoted(result: PromoteResult): void {
  if (result.type !== "promoted") throw toPromoteError(result);
}

function toPromoteError(result: Exclude<PromoteResult, { type: "promoted" }>): RpcError {
  switch (result.type) {
    case "idNotFound":
      return RPC_ERRORS.memberNotFound;
    case "notLearner":
      return RPC_ERRORS.memberNotLearner;
    case "learnerNotReady":
      return RPC_ERRORS.learnerNotReady;
    case "failed":
      return (
        Object.values(RPC_ERRORS).find(({ message }) => message === result.message) ??
        unknownError(result.message)
      );
    default:
      return unreachable(result);
  }
}

const unknownError = (message: string): RpcError => new RpcError(Code.unknown, message);

function throwIfRejected(rejection: CheckRejection | undefined): void {
  if (rejection !== undefined) throw new ApiError(rejection, CHECK_REJECTIONS[rejection]);
}
