/** A live view of the versions in the cluster, and of what this member presents and writes because of them. Pure. */
import { isAtLeast } from "../../wire/proto/etcd-version.ts";
import { presentedVersion } from "../membership/presented-version.ts";
import type { NodeId } from "../raft/message.ts";
import type { ReplicaSettings } from "./replica-options.ts";
import type { ReplicatedState } from "./replicated-state.ts";

export class MemberVersions {
  /** The own version of each peer that has connected. */
  readonly peers: ReadonlyMap<NodeId, string>;
  readonly #settings: ReplicaSettings;
  readonly #state: ReplicatedState;

  constructor(settings: ReplicaSettings, state: ReplicatedState) {
    this.peers = settings.connections.peerVersions ?? new Map();
    this.#settings = settings;
    this.#state = state;
  }

  get forClients(): string {
    return presentedVersion(this.#settings, [this.#state.cluster.version]);
  }

  /**
   * The leader makes the lowest version of all members the cluster version. Matching the newest peer therefore leaves
   * that decision to the others. A downgrade ends only when every member reports its target.
   */
  get forLeader(): string {
    const { cluster, downgrade } = this.#state;
    if (downgrade.isEnabled) return this.forClients;
    return presentedVersion(this.#settings, [cluster.version, ...this.peers.values()]);
  }

  /** False if a member runs etcd 3.6 or later, or acts as it. Such a member also rules out etcd 3.4. */
  get allowsV2(): boolean {
    for (const version of this.peers.values()) if (isAtLeast(version, "3.6")) return false;
    return !isAtLeast(this.#settings.version, "3.6") && !isAtLeast(this.#state.cluster.version, "3.6");
  }
}
