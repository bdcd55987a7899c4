/** A simulated process. Once it is killed, none of its promises settles, so its code simply never continues. */
import type { Clock } from "#agent/machine.ts";
import type { World } from "./world.ts";

/** A machine, or the operator's laptop. */
export interface Computer {
  readonly name: string;
  pausedUntilMs: number;
  clockAheadMs: number;
}

/** One listener serves all waits on a signal, because adding listeners would take much of a run's time. */
const waits = new WeakMap<AbortSignal, Set<(reason: unknown) => void>>();

export class Process {
  readonly world: World;
  readonly place: Computer;
  isAlive = true;
  readonly onExit = new Set<() => void>();

  constructor(world: World, place: Computer) {
    this.world = world;
    this.place = place;
  }

  get isPaused(): boolean {
    return this.world.time.now < this.place.pausedUntilMs;
  }

  kill(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    for (const listener of this.onExit) listener();
  }

  after(ms: number, run: () => void): void {
    const { time } = this.world;
    time.after(Math.ceil(ms), () => {
      if (!this.isAlive) return;
      if (this.isPaused) this.after(this.place.pausedUntilMs - time.now, run);
      else run();
    });
  }

  readonly sleep = (ms: number, signal?: AbortSignal): Promise<void> =>
    this.wait(signal, (resolve) => this.after(ms, resolve));

  /** Like `new Promise`, but it also rejects with the signal's reason. */
  wait<T>(
    signal: AbortSignal | undefined,
    begin: (resolve: (value: T) => void, reject: (error: unknown) => void) => void,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.isAlive) return;
      if (signal === undefined) return begin(resolve, reject);
      signal.throwIfAborted();
      const waiting = listWaits(signal).add(reject);
      begin((value) => {
        waiting.delete(reject);
        resolve(value);
      }, reject);
    });
  }

  clock(signal?: AbortSignal): Clock {
    return {
      now: () => this.world.time.now,
      date: () => this.world.date + this.place.clockAheadMs,
      sleep: (ms) => this.sleep(ms, signal),
    };
  }
}

function listWaits(signal: AbortSignal): Set<(reason: unknown) => void> {
  const known = waits.get(signal);
  if (known !== undefined) return known;
  const created = new Set<(reason: unknown) => void>();
  waits.set(signal, created);
  signal.addEventListener("abort", () => {
    for (const reject of created) reject(signal.reason);
  });
  return created;
}
