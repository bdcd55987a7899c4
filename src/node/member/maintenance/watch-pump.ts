/** Delivers past events to watchers that are behind. */
import type { WatchHub } from "#node/state/mvcc/watch-hub.ts";

export class WatchPump {
  readonly #hub: WatchHub;
  readonly #failed: (error: unknown) => void;
  #next: NodeJS.Immediate | undefined = undefined;
  #isStopped = false;

  /** @param failed Called when delivery throws, which is a bug. */
  constructor(hub: WatchHub, failed: (error: unknown) => void) {
    this.#hub = hub;
    this.#failed = failed;
  }

  start(): void {
    this.#hub.onBehind = () => this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#hub.onBehind = undefined;
    clearImmediate(this.#next);
  }

  /** Deferred, so that a new watcher receives its "created" response first. */
  #schedule(): void {
    this.#next ??= setImmediate(() => this.#runBatch());
  }

  /** Delivers one batch per turn of the event loop, so that other work can run. */
  #runBatch(): void {
    this.#next = undefined;
    if (this.#isStopped) return;
    try {
      if (this.#hub.catchUp()) this.#schedule();
    } catch (error) {
      this.#failed(error);
    }
  }
}
