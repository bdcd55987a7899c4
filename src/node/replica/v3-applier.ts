/**
 * Applies committed entries to the v3 state. After a restart or a snapshot, the backend may be more recent than the v2
 * tree. Entries that the backend already contains then update only the tree. Pure. Source: etcd
 * `server/etcdserver/server.go` (applyEntryNormal), `apply.go`.
 */

import { create } from "@bufbuild/protobuf";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { EmptyResponseSchema, type InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { AlarmRequest_AlarmAction, AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { repairMembers, storeConfState, wasEverMember } from "#etcd-core/cluster/member-buckets.ts";
import {
  getOperationName,
  isMembership,
  type MembershipCommand,
  toV3Command,
} from "#etcd-core/state/command.ts";
import type { Milliseconds } from "#etcd-core/state/lease/lease.ts";
import { mayHaveOldMembers } from "#etcd-core/state/old-members.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import type { Entry } from "#raft/message.ts";
import type { RequestOutcome } from "./effects.ts";
import type { ReplicaContext } from "./replica-context.ts";

export class V3Applier {
  readonly #context: ReplicaContext;
  readonly #applyMembership: (command: MembershipCommand) => void;
  /** Responses that are held back until a NOSPACE alarm has been raised, by the alarm's ticket. */
  readonly #heldBack = new Map<number, { readonly ticket: number; readonly outcome: RequestOutcome }>();
  /** Whether the backend lacks the current entry. */
  #isNew = false;

  constructor(context: ReplicaContext, applyMembership: (command: MembershipCommand) => void) {
    this.#context = context;
    this.#applyMembership = applyMembership;
  }

  begin({ index }: Entry): void {
    this.#isNew = index > this.#backend.consistentIndex;
  }

  /** Call after every entry, even one that changed nothing. */
  end({ index, term }: Entry): void {
    if (this.#isNew) this.#backend.setConsistentIndex(index, term);
    else this.repairMembership(index);
  }

  /**
   * Rewrites the backend's membership when the v2 store reaches the backend's index. Databases from etcd 3.5.16 hold
   * each member as it was when it was added.
   */
  repairMembership(applied: number): void {
    if (applied === 0 || applied !== this.#backend.consistentIndex) return;
    repairMembers(this.#backend, this.#context.state.cluster);
    storeConfState(this.#backend, this.#context.state.confState);
  }

  /** Applies a v3 request. @param ticket The local request that is waiting for the response, if any. */
  apply(request: InternalRaftRequest, index: number, ticket: number | undefined, now: Milliseconds): void {
    if (!this.#isNew) {
      // Membership requests also change the tree.
      const command = toV3Command(request);
      if (command !== undefined && isMembership(command)) this.#applyMembership(command);
      return;
    }
    const before = this.#context.state.v3.kv.compactRevision;
    const { applyMeter } = this.#context.settings;
    applyMeter?.onApplyStart();
    const clusterVersion = this.#context.state.cluster.version;
    const hasOldMembers = mayHaveOldMembers(clusterVersion);
    const entry = { index, now, isServing: ticket !== undefined, hasOldMembers, clusterVersion };
    const outcome = this.#context.state.v3.apply(request, entry);
    const succeeded = outcome.type === "responded" || outcome.type === "membership";
    applyMeter?.onApplyEnd("v3", getOperationName(request), succeeded);
    switch (outcome.type) {
      case "responded":
        this.#emitCompaction(before);
        this.#respond(ticket, { type: "responded", response: outcome.response });
        break;
      case "rejected":
        if (outcome.error === RPC_ERRORS.noSpace) this.#raiseNoSpaceAlarm(ticket, outcome);
        else this.#respond(ticket, outcome);
        break;
      case "membership":
        this.#applyMembership(outcome.command);
        this.#respond(ticket, { type: "responded", response: DONE });
        break;
      case "skipped":
        break;
      case "unknown":
        this.#context.settings.logger.error(
          () => `skipped entry ${index}: its request type does not exist in etcd 3.5`,
        );
        this.#respond(ticket, { type: "rejected", error: RPC_ERRORS.notCapable });
        break;
      default:
        outcome satisfies never;
    }
  }

  /** Releases the held responses whose alarm has been raised or has timed out. */
  release(): void {
    for (const [alarm, { ticket, outcome }] of this.#heldBack) {
      if (this.#context.effects.takeOutcome(alarm) === undefined) continue;
      this.#heldBack.delete(alarm);
      this.#context.effects.respond(ticket, outcome);
    }
  }

  /**
   * Returns the learner limit for the current entry, which may add the learner `id`. Below cluster version 3.6, the
   * limit is one. `--max-learners` may have changed since a replayed entry was first applied, so such an entry gets a
   * limit that reproduces the result in the backend.
   */
  getLearnersMax(id: bigint): number {
    const { settings, state } = this.#context;
    if (!this.#isNew && wasEverMember(this.#backend, id)) return Number.POSITIVE_INFINITY;
    if (!isVersionAtLeast(state.cluster.version, "3.6")) return 1;
    return this.#isNew ? (settings.learnersMax ?? 1) : 0;
  }

  /** Mirrors a membership change into the backend, unless the backend already contains the current entry. */
  mirror<T>(store: (backend: Backend, value: T) => void, value: T): void {
    if (this.#isNew) store(this.#backend, value);
  }

  #emitCompaction(before: number): void {
    const { compactRevision: revision } = this.#context.state.v3.kv;
    if (revision !== before) this.#context.effects.add({ type: "compact", revision, before });
  }

  get #backend(): Backend {
    return this.#context.state.v3.backend;
  }

  #respond(ticket: number | undefined, outcome: RequestOutcome): void {
    if (ticket !== undefined) this.#context.effects.respond(ticket, outcome);
  }

  /** Raises the NOSPACE alarm before the client gets its response, so that every member rejects the next write. */
  #raiseNoSpaceAlarm(ticket: number | undefined, outcome: RequestOutcome): void {
    if (ticket === undefined) return;
    if (this.#context.state.v3.alarms.isActive(AlarmType.NOSPACE)) {
      this.#context.effects.respond(ticket, outcome);
      return;
    }
    const { memberId } = this.#context.settings;
    const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: memberId, alarm: AlarmType.NOSPACE };
    this.#heldBack.set(this.#context.requests.proposeV3("alarm", alarm), { ticket, outcome });
  }
}

const DONE = create(EmptyResponseSchema);
