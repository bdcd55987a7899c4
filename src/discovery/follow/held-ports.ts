/** Keeps a look away from the ports that would log its attempt, such as one that demands a certificate. Pure. */
import type { ClientAnswer, Hold, Holds } from "../rules/follow/look.ts";

const HOLD_MS = 24 * 3_600_000;

export class HeldPorts {
  /** The holds for the next look. A port that this look does not mention is forgotten. */
  readonly next = new Map<string, Hold>();
  readonly #last: Holds | undefined;
  readonly #tick: number;

  constructor(last: Holds | undefined, tick: number) {
    this.#last = last;
    this.#tick = tick;
  }

  /** Returns the port's last answer if it must not be asked yet. */
  recall(key: string): ClientAnswer["type"] | undefined {
    const hold = this.#last?.get(key);
    if (hold === undefined || hold.until <= this.#tick) return undefined;
    this.next.set(key, hold);
    return hold.type;
  }

  /** Holds the port for a day if it has logged this answer. */
  note(key: string, type: ClientAnswer["type"]): void {
    if (!["locked", "closed", "health"].includes(type) || this.next.get(key)?.type === type) return;
    // A member that is stopping also closes a connection, so that only counts the second time.
    const isFirstClose = type === "closed" && this.#last?.get(key)?.type !== type;
    this.next.set(key, { type, until: this.#tick + (isFirstClose ? 0 : HOLD_MS) });
  }
}
