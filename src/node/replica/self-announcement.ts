/**
 * Publishes this member's name and client URLs through the log at every start, with retries. Once that entry is applied
 * locally, the member has caught up and can serve clients. Pure. Source: etcd `server/etcdserver/server.go` (publish).
 */

import { EMPTY_REQUEST } from "../../wire/proto/request.ts";
import { renderAttributes } from "../membership/member-json.ts";
import { attributesKey } from "../membership/store-keys.ts";
import type { ReplicaContext } from "./replica-context.ts";

export class SelfAnnouncement {
  readonly #context: ReplicaContext;
  /** A number is the ticket of the pending proposal. */
  #status: number | "due" | "done" = "due";

  constructor(context: ReplicaContext) {
    this.#context = context;
  }

  proposeIfDue(): void {
    if (this.#status !== "due") return;
    const { settings, requests } = this.#context;
    const path = attributesKey(settings.memberId);
    const val = renderAttributes(settings.attributes);
    this.#status = requests.proposeV2({ ...EMPTY_REQUEST, method: "PUT", path, val });
  }

  /** Call when a request times out. @returns Whether that request was the announcement. */
  expired(ticket: number): boolean {
    if (ticket !== this.#status) return false;
    this.#status = "due";
    return true;
  }

  checkAnswer(): void {
    if (typeof this.#status !== "number") return;
    const outcome = this.#context.effects.takeAnswer(this.#status);
    if (outcome === undefined) return;
    // Proposals are rejected while this member is far behind.
    if (outcome.type === "failed") this.#status = "due";
    else this.#end();
  }

  /** Call after a snapshot was installed. It may contain the announcement, which then gets no answer. */
  installed(): void {
    const { memberId, attributes } = this.#context.settings;
    const known = this.#context.state.cluster.member(memberId);
    const isKnown = known !== undefined && renderAttributes(known) === renderAttributes(attributes);
    if (this.#status !== "done" && isKnown) this.#end();
  }

  #end(): void {
    if (typeof this.#status === "number") this.#context.pending.take(this.#status);
    this.#status = "done";
    this.#context.effects.add({ type: "published" });
  }
}
