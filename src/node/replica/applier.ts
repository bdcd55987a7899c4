/**
 * Applies committed entries to the replicated state. Every member applies them identically, and the proposer answers
 * its client. Pure. Source: etcd `server/etcdserver/server.go` (applyEntryNormal, applyConfChange).
 */

import { renderAttributes } from "#etcd-api/peers/member-json.ts";
import { decodePayload, type EntryPayload } from "#etcd-api/proto/payload.ts";
import { EMPTY_REQUEST, type Request } from "#etcd-api/proto/request.ts";
import {
  storeConfState,
  storeDowngrade,
  storeMember,
  storeRemoval,
  storeVersion,
} from "#etcd-core/cluster/member-buckets.ts";
import { getStorageVersion } from "#etcd-core/cluster/presented-version.ts";
import type { ChangeOutcome } from "#etcd-core/cluster/raft-cluster.ts";
import { CHANGE_REJECTIONS } from "#etcd-core/cluster/rejection.ts";
import { attributesKey, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { isBelowCluster } from "#etcd-core/cluster/version.ts";
import type { MembershipCommand } from "#etcd-core/state/command.ts";
import { applyRequest } from "#etcd-core/state/v2store/apply.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { Nanoseconds } from "#etcd-core/state/v2store/tree-store.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { catchRejection, RefusedError } from "#lib/errors.ts";
import type { ConfChangeV1 } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { hex } from "#raft/describe.ts";
import { type Entry, EntryType, NONE, type Snapshot } from "#raft/message.ts";
import type { RequestOutcome } from "./effects.ts";
import type { LeaderTasks } from "./leader-tasks.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { Now } from "./replica-options.ts";
import { V3Applier } from "./v3-applier.ts";

const CHANGED: RequestOutcome = { type: "changed" };
const EMPTY_PUT = { ...EMPTY_REQUEST, id: 0n, method: "PUT" } as const;

export class Applier {
  readonly #context: ReplicaContext;
  readonly #v3: V3Applier;
  readonly #leaderTasks: LeaderTasks;
  readonly #lastAtStart: Pick<Entry, "index" | "term">;
  #isRemoved = false;

  /** @param last The last entry of the stored log, if any. */
  constructor(context: ReplicaContext, leaderTasks: LeaderTasks, last: Entry | undefined) {
    this.#context = context;
    this.#leaderTasks = leaderTasks;
    this.#v3 = new V3Applier(context, (command) => this.#applyMembership(command));
    this.#lastAtStart = { index: last?.index ?? 0, term: last?.term ?? 0 };
  }

  /** Applies the entries in order. @param now The local time, for TTLs. */
  apply(entries: readonly Entry[], now: Now): void {
    for (const entry of entries) {
      this.#v3.begin(entry);
      if (entry.type === EntryType.normal) this.#applyNormal(entry, now);
      else this.#applyChange(entry, now.wall);
      this.#v3.end(entry);
      this.#context.state.applied = entry.index;
      this.#context.state.appliedTerm = entry.term;
    }
  }

  /** Releases the responses that were waiting for an alarm. */
  release(): void {
    this.#v3.release();
  }

  /** Replaces the state with a received and stored snapshot. @param v3 The state from the snapshot's database. */
  install(snapshot: Snapshot, v3: V3Machine): void {
    const { cluster } = this.#context.state;
    const before = cluster.version;
    this.#context.state.restore(snapshot, v3);
    this.#v3.repairMembership(snapshot.index);
    this.#context.effects.add({ type: "resetPeers", index: snapshot.index, members: cluster.members });
    if (cluster.version !== undefined && cluster.version !== before) {
      this.#onVersionChanged(cluster.version);
    }
    this.#leaveIfRemoved();
  }

  /** Emits the effects of the restored state. Call before any other method. */
  begin(): void {
    this.#v3.repairMembership(this.#context.state.applied);
    const { cluster } = this.#context.state;
    for (const { id, peerUrls } of cluster.members) {
      if (id !== this.#context.settings.memberId)
        this.#context.effects.add({ type: "addPeer", id, peerUrls });
    }
    if (cluster.version !== undefined) this.#onVersionChanged(cluster.version);
    this.#leaveIfRemoved();
  }

  #applyNormal(entry: Entry, now: Now): void {
    const { index, term, data } = entry;
    if (data.length === 0) {
      const { raft } = this.#context.core;
      if (raft.role === "leader" && raft.term === term) this.#leaderTasks.onFirstEntryApplied(now);
      return;
    }
    const own = this.#context.pending.takeByData(data);
    if (own?.v3 !== undefined) this.#v3.apply(own.v3, index, own.ticket, now.monotonicMs);
    else if (own?.request !== undefined) this.#applyV2(own.request, own.ticket, now.wall);
    else this.#decodeAndApply(entry, now);
  }

  /** Applies an entry that must be decoded: another member's, or one that this member forwarded to the leader. */
  #decodeAndApply(entry: Entry, now: Now): void {
    const payload = this.#read(entry);
    if (payload.type === "empty") return;
    if (payload.type === "v2") {
      this.#applyV2(payload.request, this.#takeTicket(payload.request.id, entry), now.wall);
    } else {
      this.#v3.apply(payload.request, entry.index, this.#takeTicket(payload.id, entry), now.monotonicMs);
    }
  }

  #applyV2(request: Request, ticket: number | undefined, now: Nanoseconds): void {
    const { applyMeter } = this.#context.settings;
    applyMeter?.onApplyStart();
    const result = this.#applyRequest(request, now);
    applyMeter?.onApplyEnd("v2", request.method, !(result instanceof V2Error));
    if (ticket !== undefined) this.#context.effects.respond(ticket, { type: "applied", result });
  }

  /** Decodes an entry. An unreadable entry is logged and treated as empty. */
  #read({ index, data }: Entry): EntryPayload {
    try {
      return decodePayload(data);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      // etcd crashes on such an entry at every start.
      this.#context.settings.logger.error(() => `skipped entry ${index}: ${error.message}`);
      return { type: "empty" };
    }
  }

  /** Applies etcd 3.5's v3 membership requests. All but a downgrade become writes to the v2 tree. */
  #applyMembership(command: MembershipCommand): void {
    switch (command.kind) {
      case "clusterVersionSet":
        this.#applyRequest({ ...EMPTY_PUT, path: VERSION_KEY, val: command.request.ver }, 0n);
        break;
      case "clusterMemberAttrSet": {
        const { memberID, memberAttributes } = command.request;
        const val = renderAttributes(memberAttributes ?? { name: "", clientUrls: [] });
        this.#applyRequest({ ...EMPTY_PUT, path: attributesKey(memberID), val }, 0n);
        break;
      }
      case "downgradeInfoSet": {
        const { enabled, ver } = command.request;
        this.#context.state.downgrade = { isEnabled: enabled, targetVersion: enabled ? ver : "" };
        this.#v3.mirror(storeDowngrade, this.#context.state.downgrade);
        break;
      }
      default:
        command satisfies never;
    }
  }

  #applyRequest(request: Request, now: Nanoseconds): Event | V2Error | undefined {
    const { effects, settings, state } = this.#context;
    const { cluster, store } = state;
    const own = cluster.applyRequest(request, now);
    if (own === undefined) return applyRequest(store, request, now);
    if (own.type === "version") {
      this.#v3.mirror(storeVersion, own.to);
      if (getStorageVersion(own.from) !== getStorageVersion(own.to))
        state.storageChangedAt = state.applied + 1;
      effects.add({ type: "clusterVersion", from: own.from, to: own.to });
      this.#onVersionChanged(own.to);
    } else if (own.type === "attributes") {
      this.#v3.mirror(storeMember, own.member);
    } else {
      settings.logger.warn(() => `skipped a write to ${request.path}: ${own.why}`);
    }
    return undefined;
  }

  #onVersionChanged(version: string): void {
    if (isBelowCluster(this.#context.versions.forClients, version)) {
      this.#context.effects.add({ type: "versionTooLow", clusterVersion: version });
    }
  }

  #applyChange(entry: Entry, now: Nanoseconds): void {
    const { effects, settings } = this.#context;
    const change = this.#readChange(entry);
    if (change === undefined) return;
    const outcome = this.#changeMembership(change, now);
    const ticket = this.#takeTicket(change.id, entry);
    if (outcome.type === "rejected") {
      const message = CHANGE_REJECTIONS[outcome.reason];
      settings.logger.warn(() => `rejected a change to member ${hex(change.nodeId)}: ${message}`);
      const reason = outcome.reason === "malformed" ? "raft" : outcome.reason;
      if (ticket !== undefined) effects.respond(ticket, { type: "failed", reason, message });
      return;
    }
    this.#onMembershipChanged(outcome);
    if (ticket !== undefined) effects.respond(ticket, CHANGED);
  }

  /** Updates Raft before the cluster, because only Raft rejects a change that leaves no voter. */
  #changeMembership(change: ConfChangeV1, now: Nanoseconds): ChangeOutcome {
    const { core, settings, state } = this.#context;
    const { cluster } = state;
    const reason = cluster.check(change, now, this.#v3.getLearnersMax(change.nodeId));
    if (reason !== undefined) {
      // Raft must still see the change, as a no-op.
      core.applyConfChange({ ...change, nodeId: NONE });
      return { type: "rejected", reason };
    }
    try {
      state.confState = core.applyConfChange(change);
      this.#v3.mirror(storeConfState, state.confState);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      settings.logger.error(() => `rejected a change to member ${hex(change.nodeId)}: ${error.message}`);
      return { type: "rejected", reason: "malformed" };
    }
    return cluster.applyChecked(change, now);
  }

  /** Decodes a membership change. Returns undefined for an unreadable or joint change, both of which crash etcd. */
  #readChange(entry: Entry): ConfChangeV1 | undefined {
    const change = catchRejection(() => decodeConfChangeEntry(entry));
    if (!(change instanceof RefusedError) && change?.version === 1) return change;
    const why =
      change instanceof RefusedError ? change.message : "it is a ConfChangeV2, which no member proposes";
    this.#context.settings.logger.error(() => `skipped entry ${entry.index}: ${why}`);
    return undefined;
  }

  #onMembershipChanged(outcome: Exclude<ChangeOutcome, { type: "rejected" }>): void {
    const { effects, settings } = this.#context;
    if (outcome.type === "removed") {
      this.#v3.mirror(storeRemoval, outcome.id);
      if (outcome.id === settings.memberId) this.#leaveIfRemoved();
      else effects.add({ type: "removePeer", id: outcome.id });
      return;
    }
    const { id, peerUrls } = outcome.member;
    this.#v3.mirror(storeMember, outcome.member);
    if (id === settings.memberId) return;
    if (outcome.type === "added") effects.add({ type: "addPeer", id, peerUrls });
    else if (outcome.type === "updated") effects.add({ type: "updatePeer", id, peerUrls });
  }

  #leaveIfRemoved(): void {
    const { effects, settings, state } = this.#context;
    if (this.#isRemoved || !state.cluster.isRemoved(settings.memberId)) return;
    this.#isRemoved = true;
    effects.add({ type: "removed" });
  }

  /**
   * Takes the ticket of the local request that is waiting for this entry, if there is one. Entries that were already in
   * the log at start-up never match, because their ids can recur if the clock was set back.
   */
  #takeTicket(id: bigint, { index, term }: Entry): number | undefined {
    if (index <= this.#lastAtStart.index && term <= this.#lastAtStart.term) return undefined;
    const ticket = this.#context.ids.toSuffix(id);
    return ticket === undefined ? undefined : this.#context.pending.take(ticket)?.ticket;
  }
}
