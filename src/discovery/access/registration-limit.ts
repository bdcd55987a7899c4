/**
 * Limits the new members per client and hour, because registrations use disk space until their token expires. A client
 * may use its whole quota at once, as it does when a data centre starts. Pure.
 */

import { clientKey } from "#lib/limits/per-client-limit.ts";
import { plural } from "#lib/plural.ts";
import { RetryLaterError } from "../rules/refusal.ts";

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;
/** The most clients tracked. Beyond this number, the earliest client's count is reset. */
const CLIENTS_MAX = 100_000;

export class RegistrationLimit {
  readonly #perHour: number;
  readonly #byClient = new Map<string, number>();
  #hourBeganAt = Number.NEGATIVE_INFINITY;

  /** @param perHour The limit for each client. 0 disables it. */
  constructor(perHour: number) {
    this.#perHour = perHour;
  }

  /** Counts new members, or their equivalent in reports, at `now`, in milliseconds. @throws RetryLaterError too_many_registrations. */
  add(from: string, now: number, count = 1): void {
    if (this.#perHour === 0 || count === 0) return;
    // Setting the clock back also starts a new hour.
    if (now - this.#hourBeganAt >= HOUR_MS || now < this.#hourBeganAt) {
      this.#byClient.clear();
      this.#hourBeganAt = now;
    }
    const client = clientKey(from);
    const before = this.#byClient.get(client) ?? 0;
    if (before >= this.#perHour) {
      const leftMs = this.#hourBeganAt + HOUR_MS - now;
      throw new RetryLaterError(
        "too_many_registrations",
        `${plural(before, "new member")} registered or reported from ${from} within an hour, which reaches --registration-limit; try again in ${Math.ceil(leftMs / MINUTE_MS)} min`,
        Math.ceil(leftMs / 1000),
      );
    }
    this.#byClient.set(client, before + count);
    const [oldest] = this.#byClient.keys();
    if (this.#byClient.size > CLIENTS_MAX && oldest !== undefined) this.#byClient.delete(oldest);
  }
}
