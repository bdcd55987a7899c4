/** Collects the effects of one turn. Pure. */
import type { Message } from "#raft/message.ts";
import type { Effect, RequestOutcome, TicketOutcome } from "./effects.ts";

export class EffectQueue {
  #effects: Effect[] = [];
  #messages: Message[] = [];
  #answers: TicketOutcome[] = [];

  add(effect: Effect): void {
    this.#effects.push(effect);
  }

  send(m: Message): void {
    this.#messages.push(m);
  }

  respond(ticket: number, outcome: RequestOutcome): void {
    this.#answers.push({ ticket, outcome });
  }

  /** Removes and returns the outcome of one of the replica's own requests. */
  takeOutcome(ticket: number): RequestOutcome | undefined {
    const at = this.#answers.findIndex((answer) => answer.ticket === ticket);
    return at === -1 ? undefined : this.#answers.splice(at, 1)[0]?.outcome;
  }

  /**
   * Drains the queue. Messages and responses come last, as one effect each, so that the transport already knows any new
   * peers and the writes have started.
   */
  take(): readonly Effect[] {
    const effects = this.#effects;
    const messages = this.#messages;
    const answers = this.#answers;
    if (messages.length > 0) {
      this.#messages = [];
      effects.push({ type: "send", messages });
    }
    if (answers.length > 0) {
      this.#answers = [];
      effects.push({ type: "answers", answers });
    }
    this.#effects = [];
    return effects;
  }
}
