/**
 * At every start a member says its name and its client URLs through the log, again and again until that is applied here: then
 * it has caught up, and clients may come. Pure. Source: etcd `server/etcdserver/server.go` (publish).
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
  /** A number: the ticket of the request that is on its way. */
  #state: number | "due" | "done" = "due";

  /** @param propose Through the log. @returns The ticket of its answer. */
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

  /** At the start, and as time passes: says it, if it is due. */
  tell(): void {
    if (this.#state !== "due") return;
    const { memberId, attributes } = this.#options;
    const val = renderAttributes(attributes);
    this.#state = this.#propose({ ...EMPTY_REQUEST, method: "PUT", path: attributesKey(memberId), val });
  }

  /** The time of a request is up. @returns Whether it was this one, which nobody else waits for. */
  expired(ticket: number): boolean {
    if (ticket !== this.#state) return false;
    this.#state = "due";
    return true;
  }

  /** Takes its answer, if there is one. */
  look(): void {
    if (typeof this.#state !== "number") return;
    const outcome = this.#outbox.takeAnswer(this.#state);
    if (outcome === undefined) return;
    // Refused where there is much to catch up with.
    if (outcome.type === "failed") this.#state = "due";
    else this.#end();
  }

  /** A snapshot has taken the place of everything. Nobody tells of the entries in it, and this may have been one of them. */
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
