/**
 * A live view of the versions in the cluster. They decide which version this member presents, and which entries it may
 * write. Pure.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { choosePresentedVersion } from "#etcd-core/cluster/presented-version.ts";
import type { ReplicatedState } from "#etcd-core/cluster/replicated-state.ts";
import { isMajority } from "#lib/quorum.ts";
import type { Entry, NodeId } from "#raft/message.ts";
import { findLastFatalEntry } from "./fatal-entry.ts";
import type { ReplicaSettings } from "./replica-options.ts";

export class MemberVersions {
  /** The server version of each peer that has connected. */
  readonly peers: ReadonlyMap<NodeId, string>;
  readonly #settings: ReplicaSettings;
  readonly #state: ReplicatedState;
  #hasWarned = false;

  constructor(settings: ReplicaSettings, state: ReplicatedState) {
    this.peers = settings.connections.peerVersions ?? new Map();
    this.#settings = settings;
    this.#state = state;
  }

  get forClients(): string {
    return choosePresentedVersion(this.#settings, [this.#state.cluster.version]);
  }

  /**
   * The version that this member reports to the leader, which makes the lowest of all reports the cluster version. By
   * matching its newest peer, this member leaves that decision to the others.
   *
   * There are two exceptions. A downgrade only ends once every member reports the target version. And a member with v2
   * keys does not follow a newer peer, so that the keys are writable again once that peer has left.
   */
  get forLeader(): string {
    const { cluster, downgrade, store } = this.#state;
    if (downgrade.isEnabled || store.hasUserKeys) return this.forClients;
    return choosePresentedVersion(this.#settings, [cluster.version, ...this.peers.values()]);
  }

  /**
   * Whether v2 entries may be proposed. They may not if a member runs etcd 3.6 or later, or presents such a version. In
   * that case the cluster has no etcd 3.4 either, which would need them.
   */
  get allowsV2(): boolean {
    for (const version of this.peers.values()) if (isVersionAtLeast(version, "3.6")) return false;
    return (
      !isVersionAtLeast(this.#settings.version, "3.6") &&
      !isVersionAtLeast(this.#state.cluster.version, "3.6")
    );
  }

  /**
   * Whether a quorum needs a voter that has never run. If that voter turns out to be etcd 3.6, a v2 entry can be
   * neither sent to it nor committed, and blocks the log forever.
   */
  get needsUnknownVoter(): boolean {
    const voters = this.#state.cluster.members.filter(({ isLearner }) => !isLearner);
    const known = voters.filter(({ id, name }) => name !== "" || this.peers.has(id));
    return !isMajority(known.length, voters.length);
  }

  /**
   * Whether a peer's proposal may enter the log. Below cluster version 3.7, older members may still publish their
   * attributes with a v2 entry.
   */
  canAcceptProposal(entries: readonly Entry[]): boolean {
    if (this.allowsV2) return true;
    const reader = isVersionAtLeast(this.#state.cluster.version, "3.7") ? "3.7.0" : "3.6.0";
    return findLastFatalEntry(entries, reader) === undefined;
  }

  /** Warns once if v2 keys have become read-only. */
  warnAboutV2Keys(): void {
    if (this.#hasWarned || !this.#state.store.hasUserKeys || this.allowsV2) return;
    this.#hasWarned = true;
    this.#settings.logger.warn(
      () =>
        "the v2 keys are read-only next to version 3.6 or later, and a snapshot from such an etcd deletes them; " +
        "return all members to 3.5, and move or delete the keys first (see `quorate docs cluster/upgrade the-v2-api`)",
    );
  }
}
