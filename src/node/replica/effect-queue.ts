/** What has gathered to be done, and is taken as one list. Pure. */
import type { Message } from "../raft/message.ts";
import type { Answer, Effect, Outcome } from "./effects.ts";

export class Outbox {
  #effects: Effect[] = [];
  #messages: Message[] = [];
  #answers: Answer[] = [];

  add(effect: Effect): void {
    this.#effects.push(effect);
  }

  send(m: Message): void {
    this.#messages.push(m);
  }

  answer(ticket: number, outcome: Outcome): void {
    this.#answers.push({ ticket, outcome });
  }

  /** Takes one answer back, which is for the replica itself. */
  takeAnswer(ticket: number): Outcome | undefined {
    const at = this.#answers.findIndex((answer) => answer.ticket === ticket);
    return at === -1 ? undefined : this.#answers.splice(at, 1)[0]?.outcome;
  }

  /**
   * Effects in their order; then, in one each, what is to be sent and who is to be answered: then all members are known
   * who are sent something, and what can be written is on its way to the disk.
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
