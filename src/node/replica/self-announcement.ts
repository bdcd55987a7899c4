/**
 * Publishes this member's name and client URLs through the log at every start, with retries. Once that entry is applied
 * locally, the member has caught up and can serve clients. Pure. Source: etcd `server/etcdserver/server.go` (publish).
 */

import { renderAttributes } from "#etcd-api/peers/member-json.ts";
import { isVersionAtLeast, MIN_CLUSTER_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { attributesKey } from "#etcd-core/cluster/store-keys.ts";
import { canBeProposed } from "#etcd-core/state/old-members.ts";
import type { ProposalQueue } from "./proposal-queue.ts";
import type { ReplicaContext } from "./replica-context.ts";

/** etcd 3.4 reads only the v2 form, and etcd 3.7 only the v3 form. */
type Form = "v2" | "v3" | "undecided";

export class SelfAnnouncement {
  readonly #context: ReplicaContext;
  readonly #proposals: ProposalQueue;
  #form: Form = "undecided";
  /** The cluster version when the last announcement was applied. Undefined before the first. */
  #publishedAtVersion: string | undefined = undefined;
  /** A number is the ticket of the pending proposal. */
  #status: number | "due" | "done" = "due";

  constructor(context: ReplicaContext, proposals: ProposalQueue) {
    this.#context = context;
    this.#proposals = proposals;
  }

  proposeIfDue(): void {
    if (this.#status === "done" && this.#needsRepublishing) this.#status = "due";
    if (this.#status !== "due") return;
    const { settings, requests } = this.#context;
    const { memberId, attributes } = settings;
    this.#form = this.#chooseForm();
    if (this.#form === "v3") {
      const memberAttributes = { name: attributes.name, clientUrls: [...attributes.clientUrls] };
      this.#status = requests.proposeV3("clusterMemberAttrSet", { memberID: memberId, memberAttributes });
    } else if (this.#form === "v2") {
      const val = renderAttributes(attributes);
      this.#status = requests.proposeV2({
        ...EMPTY_REQUEST,
        method: "PUT",
        path: attributesKey(memberId),
        val,
      });
    }
  }

  /**
   * Switches a queued announcement to the other form if necessary, because the member only learns the versions in its
   * cluster while it waits for a leader. Call before proposals are flushed.
   */
  revise(): void {
    if (this.#status === "done" || this.#chooseForm() === this.#form) return;
    if (this.#status !== "due" && this.#proposals.isWaiting(this.#status)) {
      this.#context.pending.take(this.#status);
      this.#status = "due";
    }
    this.proposeIfDue();
  }

  /** Call when a request times out. Returns true if it was the announcement, which is then due again. */
  handleTimeout(ticket: number): boolean {
    if (ticket !== this.#status) return false;
    this.#status = "due";
    return true;
  }

  checkOutcome(): void {
    if (typeof this.#status !== "number") return;
    const outcome = this.#context.effects.takeOutcome(this.#status);
    if (outcome === undefined) return;
    // Proposals are rejected while this member is far behind.
    if (outcome.type === "failed") this.#status = "due";
    else this.#finish();
  }

  /** Call after a snapshot was installed. If the snapshot already contains the announcement, no response will come. */
  onSnapshotInstalled(): void {
    const { memberId, attributes } = this.#context.settings;
    const known = this.#context.state.cluster.member(memberId);
    const isKnown = known !== undefined && renderAttributes(known) === renderAttributes(attributes);
    if (this.#status !== "done" && isKnown) this.#finish();
  }

  /**
   * Whether the cluster has moved to 3.6 since the last announcement. etcd 3.6 reads attributes from its database,
   * where 3.5.16 did not store them. etcd members publish again when they restart for the upgrade, but this member
   * keeps running.
   */
  get #needsRepublishing(): boolean {
    return (
      !isVersionAtLeast(this.#publishedAtVersion, "3.6") &&
      isVersionAtLeast(this.#context.state.cluster.version, "3.6")
    );
  }

  #chooseForm(): Form {
    const { core, state, versions } = this.#context;
    if (!versions.allowsV2 || canBeProposed("clusterMemberAttrSet", state.cluster.version)) return "v3";
    // A new member learns the cluster version from its first entries, so wait for them. If the leader is older than
    // 3.5, we already know that the form must be v2.
    return state.applied === 0 && isVersionAtLeast(versions.peers.get(core.raft.leader), "3.5")
      ? "undecided"
      : "v2";
  }

  #finish(): void {
    if (typeof this.#status === "number") this.#context.pending.take(this.#status);
    this.#status = "done";
    if (this.#publishedAtVersion === undefined) this.#context.effects.add({ type: "published" });
    this.#publishedAtVersion = this.#context.state.cluster.version ?? MIN_CLUSTER_VERSION;
  }
}
