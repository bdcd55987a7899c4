/**
 * How many members each client has registered of late. What is registered stays on the disk for as long as its token, so
 * one client may not add to it without end; an hour's worth at once is how a data centre starts. Pure.
 */
import { clientKey } from "../lib/per-client-limit.ts";
import { PutOffError } from "./refusal.ts";

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;
/** Clients counted at once; beyond it the one that came first starts over. */
const CLIENTS_MAX = 100_000;

export class Registrations {
  readonly #perHour: number;
  readonly #byClient = new Map<string, number>();
  #hourBeganAt = Number.NEGATIVE_INFINITY;

  /** @param perHour New members of one client; 0: no limit. */
  constructor(perHour: number) {
    this.#perHour = perHour;
  }

  /** Counts one. @param now Milliseconds. @throws PutOffError too_many_registrations */
  add(from: string, now: number): void {
    if (this.#perHour === 0) return;
    // A clock that was set back begins an hour, too.
    if (now - this.#hourBeganAt >= HOUR_MS || now < this.#hourBeganAt) {
      this.#byClient.clear();
      this.#hourBeganAt = now;
    }
    const client = clientKey(from);
    const before = this.#byClient.get(client) ?? 0;
    if (before >= this.#perHour) {
      const leftMs = this.#hourBeganAt + HOUR_MS - now;
      throw new PutOffError(
        "too_many_registrations",
        `${before} new members have registered from ${from} within an hour, as many as --registration-limit allows; try again in ${Math.ceil(leftMs / MINUTE_MS)} min`,
        Math.ceil(leftMs / 1000),
      );
    }
    this.#byClient.set(client, before + 1);
    const [oldest] = this.#byClient.keys();
    if (this.#byClient.size > CLIENTS_MAX && oldest !== undefined) this.#byClient.delete(oldest);
  }
}
