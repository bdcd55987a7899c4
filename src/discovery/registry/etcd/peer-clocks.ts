/** The times that the front ends announce. Deletion cannot be undone, so housekeeping follows the slowest clock. */
import { parseJsonObject } from "#lib/json-object.ts";
import { type FrontEnds, SILENCE_MS_MAX } from "../front-ends.ts";
import type { StoreLink } from "./store-link.ts";

/** Smaller differences between clocks are ignored. */
const TOLERANCE_MS = 60_000;

export class PeerClocks {
  readonly #id: string;
  readonly #link: StoreLink;
  readonly #peers = new Map<string, { readonly time: number; readonly heardAt: number }>();
  readonly #descriptions: FrontEnds | undefined;
  #hasWarned = false;

  constructor(id: string, link: StoreLink, descriptions?: FrontEnds) {
    this.#descriptions = descriptions;
    this.#id = id;
    this.#link = link;
  }

  /** The number of front ends that are known to run, including this one. */
  get frontEnds(): number {
    return this.#peers.size + 1;
  }

  /** Returns the last time that any front end announced. */
  async readLastTime(): Promise<number | undefined> {
    return parseAnnouncement((await this.#link.get(this.#link.layout.wallClock))?.value ?? "")?.time;
  }

  /** Announces this front end's time, and returns the system time of the previous announcement. */
  async announce(time: number, systemTime: number): Promise<number | undefined> {
    const aheadMs = Math.round(time - this.getSlowestTime(time));
    if (aheadMs > 0 && !this.#hasWarned)
      this.#link.logger.warn(
        { "difference-ms": aheadMs },
        "this clock is ahead of another front end's; synchronise the clocks of all front ends",
      );
    this.#hasWarned = aheadMs > 0;
    const key = this.#link.layout.wallClock;
    const value = JSON.stringify({ id: this.#id, time, systemTime, frontEnd: this.#descriptions?.own });
    const { ranges } = await this.#link.write({
      compare: [],
      success: [
        { type: "range", key },
        { type: "put", key, value },
      ],
    });
    const previous = parseJsonObject(ranges[0]?.pairs[0]?.value ?? "")?.["systemTime"];
    return Number.isSafeInteger(previous) ? Number(previous) : undefined;
  }

  receive(value: string): void {
    const peer = parseAnnouncement(value);
    if (peer === undefined || peer.id === this.#id) return;
    this.#peers.set(peer.id, { time: peer.time, heardAt: this.#link.timers.now() });
    this.#descriptions?.receive(parseJsonObject(value)?.["frontEnd"]);
  }

  /**
   * Returns the time of the slowest front end, or `own` if the difference is within the tolerance.
   * @param own This front end's time, in milliseconds since 1970.
   */
  getSlowestTime(own: number): number {
    let slowest = own;
    for (const [id, { time, heardAt }] of this.#peers) {
      const ageMs = this.#link.timers.now() - heardAt;
      if (ageMs > SILENCE_MS_MAX) this.#peers.delete(id);
      else slowest = Math.min(slowest, time + ageMs);
    }
    return own - slowest > TOLERANCE_MS ? slowest : own;
  }
}

function parseAnnouncement(value: string): { readonly id: string; readonly time: number } | undefined {
  const { id, time } = parseJsonObject(value) ?? {};
  return typeof id === "string" && Number.isSafeInteger(time) ? { id, time: Number(time) } : undefined;
}
