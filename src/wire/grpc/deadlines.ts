/**
 * When calls end that take too long. Most are answered long before, and thousands wait at a time: so they are kept by the
 * tick in which they end, and one timer looks at what is due.
 */
export interface Expiring {
  /** On the clock of `performance.now()`, in milliseconds. */
  readonly deadline: number | undefined;
  expired(): void;
}

/** How exactly deadlines are kept. */
const TICK_MS = 10;

export class Deadlines {
  readonly #byTick = new Map<number, Set<Expiring>>();
  #timer: NodeJS.Timeout | undefined;
  /** All ticks up to it have been looked at. */
  #tick = 0;

  add(expiring: Expiring): void {
    const tick = tickOf(expiring);
    if (tick === undefined) return;
    const same = this.#byTick.get(tick);
    if (same === undefined) this.#byTick.set(tick, new Set([expiring]));
    else same.add(expiring);
    const looked = this.#timer === undefined ? Math.floor(performance.now() / TICK_MS) : this.#tick;
    // One that comes late may belong to a tick that is over: that is looked at again.
    this.#tick = Math.min(looked, tick - 1);
    this.#timer ??= setInterval(() => this.#look(), TICK_MS);
  }

  delete(expiring: Expiring): void {
    const tick = tickOf(expiring);
    if (tick === undefined) return;
    const same = this.#byTick.get(tick);
    if (same?.delete(expiring) === true && same.size === 0) this.#byTick.delete(tick);
  }

  #look(): void {
    const now = Math.floor(performance.now() / TICK_MS);
    while (this.#tick < now) {
      this.#tick++;
      const due = this.#byTick.get(this.#tick);
      if (due === undefined) continue;
      this.#byTick.delete(this.#tick);
      for (const expiring of due) expiring.expired();
    }
    if (this.#byTick.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/** The first tick at which the deadline has passed. */
function tickOf({ deadline }: Expiring): number | undefined {
  return deadline === undefined ? undefined : Math.floor(deadline / TICK_MS) + 1;
}
