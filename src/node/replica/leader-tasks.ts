/**
 * The leader's periodic work: it expires v2 keys and leases, and updates the cluster version. Pure. Source: etcd
 * `server/etcdserver/server.go` (sync, monitorVersions, revokeExpiredLeases, processLeaseCheckpoints),
 * `server/lease/lessor.go` (runLoop).
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { decideVersion } from "#etcd-core/cluster/version.ts";
import { ROOT_NAME } from "#etcd-core/state/auth/caller.ts";
import { mayHaveOldMembers } from "#etcd-core/state/old-members.ts";
import type { NodeId } from "#raft/message.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { Now } from "./replica-options.ts";

/** How often keys and leases are expired. Rounded up to whole ticks. */
const EXPIRY_MS = 500;

/** How often the members' versions are fetched. */
const VERSIONS_MS = 4_000;

export class LeaderTasks {
  readonly #context: ReplicaContext;
  #keysExpiredAt = Number.NEGATIVE_INFINITY;
  #leasesExpiredAt = Number.NEGATIVE_INFINITY;
  #versionsFetchedAt = Number.NEGATIVE_INFINITY;

  constructor(context: ReplicaContext) {
    this.#context = context;
  }

  onElected(): void {
    this.#versionsFetchedAt = Number.NEGATIVE_INFINITY;
  }

  /** Starts the lease timers. The leader knows all leases once it has applied the first entry of its term. */
  onFirstEntryApplied({ monotonicMs }: Now): void {
    const { state, settings } = this.#context;
    state.v3.lessor.promote(monotonicMs, settings.electionTicks * settings.heartbeatMs);
  }

  onSteppedDown(): void {
    this.#context.state.v3.lessor.demote();
  }

  tick(now: Now): void {
    this.#expireKeys(now);
    this.#expireLeases(now.monotonicMs);
  }

  fetchVersionsIfDue({ monotonicMs }: Now): void {
    if (monotonicMs - this.#versionsFetchedAt < VERSIONS_MS) return;
    this.#versionsFetchedAt = monotonicMs;
    this.#context.effects.add({ type: "fetchVersions", members: this.#listPeers() });
  }

  updateClusterVersion(fetched: ReadonlyMap<NodeId, string | undefined>): void {
    const { state, versions, core, requests } = this.#context;
    const others = this.#listPeers().map(({ id }) => fetched.get(id));
    const val = decideVersion(
      state.cluster.version,
      [versions.forLeader, ...others],
      state.downgrade.targetVersion,
    );
    if (val === undefined) return;
    const entry =
      versions.allowsV2 && mayHaveOldMembers(val)
        ? requests.encodeUntrackedV2({ ...EMPTY_REQUEST, method: "PUT", path: VERSION_KEY, val })
        : requests.encodeUntrackedV3("clusterVersionSet", { ver: val }, undefined);
    core.propose([entry]);
  }

  #expireKeys({ monotonicMs, wall }: Now): void {
    const { state, core, requests, versions } = this.#context;
    if (!state.store.hasTtlKeys || monotonicMs - this.#keysExpiredAt < EXPIRY_MS) return;
    if (!versions.allowsV2 || versions.needsUnknownVoter) return;
    this.#keysExpiredAt = monotonicMs;
    core.propose([requests.encodeUntrackedV2({ ...EMPTY_REQUEST, method: "SYNC", path: "", time: wall })]);
  }

  /**
   * Proposes to revoke expired leases, and proposes checkpoints. etcd confirms its leadership before it revokes leases.
   * We need not, because the revocation enters the leader's own log in the same step that finds the lease expired. If
   * another member has become the leader by then, the entry is never committed.
   */
  #expireLeases(now: number): void {
    const { state, core, requests } = this.#context;
    const { lessor, auth } = state.v3;
    if (!lessor.isPrimary || now - this.#leasesExpiredAt < EXPIRY_MS) return;
    this.#leasesExpiredAt = now;
    const root = auth.isEnabled ? { username: ROOT_NAME, authRevision: auth.revision } : undefined;
    for (const id of lessor.takeExpired(now))
      core.propose([requests.encodeUntrackedV3("leaseRevoke", { ID: id }, root)]);
    const checkpoints = lessor.takeCheckpoints(now);
    if (checkpoints.length === 0) return;
    core.propose([requests.encodeUntrackedV3("leaseCheckpoint", { checkpoints }, undefined)]);
  }

  #listPeers(): readonly Member[] {
    const { state, settings } = this.#context;
    return state.cluster.members.filter(({ id }) => id !== settings.memberId);
  }
}
