/** Delivers past events to watchers that are behind. */

import type { WatchHub } from "#etcd/state/mvcc/watch-hub.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Steps } from "#lib/limits/steps.ts";

export class WatchPump {
  readonly #hub: WatchHub;
  readonly #failed: (error: unknown) => void;
  #isRunning = false;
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
  }

  /** Starts delivering in a later turn, so that a new watcher receives its "created" response first. */
  #schedule(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    ownLane.runLater(() => void ownLane.runInSlices(this.#deliverInSteps()));
  }

  *#deliverInSteps(): Steps<void> {
    try {
      for (let steps = this.#hub.catchUp(); !this.#isStopped; yield) {
        const step = steps.next();
        if (step.value === false) break;
        if (step.done === true) steps = this.#hub.catchUp();
      }
    } catch (error) {
      this.#failed(error);
    }
    this.#isRunning = false;
  }
}
