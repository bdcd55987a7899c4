/**
 * Publishes this member's name and client URLs through the log at every start, with retries. Once that entry is applied
 * locally, the member has caught up and can serve clients. Pure. Source: etcd `server/etcdserver/server.go` (publish).
 */

import { EMPTY_REQUEST, type Request } from "../../wire/proto/request.ts";
import { renderAttributes } from "../membership/member-json.ts";
import { attributesKey } from "../membership/store-keys.ts";
import type { Outbox } from "./effect-queue.ts";
import type { PendingRequests } from "./pending-requests.ts";
import type { ReplicaSettings } from "./replica-options.ts";
import type { Machine } from "./replicated-state.ts";

export class Publication {
  readonly #options: Pick<ReplicaSettings, "memberId" | "attributes">;
  readonly #machine: Machine;
  readonly #pending: PendingRequests;
  readonly #outbox: Outbox;
  readonly #propose: (request: Omit<Request, "id">) => number;
  /** A number is the ticket of the pending proposal. */
  #state: number | "due" | "done" = "due";

  constructor(
    options: Pick<ReplicaSettings, "memberId" | "attributes">,
    machine: Machine,
    pending: PendingRequests,
    outbox: Outbox,
    propose: (request: Omit<Request, "id">) => number,
  ) {
    this.#options = options;
    this.#machine = machine;
    this.#pending = pending;
    this.#outbox = outbox;
    this.#propose = propose;
  }

  proposeIfDue(): void {
    if (this.#state !== "due") return;
    const { memberId, attributes } = this.#options;
    const val = renderAttributes(attributes);
    this.#state = this.#propose({ ...EMPTY_REQUEST, method: "PUT", path: attributesKey(memberId), val });
  }

  /** Call when a request times out. @returns Whether that request was the announcement. */
  expired(ticket: number): boolean {
    if (ticket !== this.#state) return false;
    this.#state = "due";
    return true;
  }

  checkAnswer(): void {
    if (typeof this.#state !== "number") return;
    const outcome = this.#outbox.takeAnswer(this.#state);
    if (outcome === undefined) return;
    // Proposals are rejected while this member is far behind.
    if (outcome.type === "failed") this.#state = "due";
    else this.#end();
  }

  /** Call after a snapshot was installed. It may contain the announcement, which then gets no answer. */
  installed(): void {
    const { memberId, attributes } = this.#options;
    const known = this.#machine.cluster.member(memberId);
    const isKnown = known !== undefined && renderAttributes(known) === renderAttributes(attributes);
    if (this.#state !== "done" && isKnown) this.#end();
  }

  #end(): void {
    if (typeof this.#state === "number") this.#pending.take(this.#state);
    this.#state = "done";
    this.#outbox.add({ type: "published" });
  }
}
