/** Tells the other front ends about refused registrations, so that a token's page and status show them everywhere. */
import { isJsonObject, parseJsonObject } from "../../../lib/json-object.ts";
import { type KeyedRefusal, RefusalLog } from "../../refusal-log.ts";
import type { StoreLink } from "./store-link.ts";
import { isTime } from "./token-record.ts";

/** Anybody can cause refusals, so the writes are limited. Further refusals are shown only by this front end. */
const WRITE_INTERVAL_MS = 1000;
const WRITE_REFUSALS_MAX = 10;

export class PeerRefusals {
  readonly log: RefusalLog = new RefusalLog((refusal) => {
    if (this.#unsent.length < WRITE_REFUSALS_MAX) this.#unsent.push(refusal);
    this.announce();
  });
  readonly #id: string;
  readonly #link: StoreLink;
  readonly #unsent: KeyedRefusal[] = [];
  #sentAt = Number.NEGATIVE_INFINITY;

  constructor(id: string, link: StoreLink) {
    this.#id = id;
    this.#link = link;
  }

  /** Writes the unsent refusals if the limit allows it. A failure loses them, but each member has got its own reason. */
  announce(): void {
    const { timers, layout } = this.#link;
    if (this.#unsent.length === 0 || timers.now() - this.#sentAt < WRITE_INTERVAL_MS) return;
    this.#sentAt = timers.now();
    const value = JSON.stringify({ id: this.#id, refusals: this.#unsent.splice(0) });
    this.#link.put(layout.unaccepted, value).catch(() => undefined);
  }

  heard(value: string): void {
    const { id, refusals } = parseJsonObject(value) ?? {};
    if (id === this.#id || !Array.isArray(refusals)) return;
    for (const refusal of refusals.filter(isRefusal)) this.log.keep(refusal);
  }
}

function isRefusal(value: unknown): value is KeyedRefusal {
  if (!isJsonObject(value)) return false;
  const { key, name, address, reason, time } = value;
  return [key, name, address, reason].every((field) => typeof field === "string") && isTime(time);
}
