/** Compacts the history under active watches, but keeps the revisions that the recorder has not received yet. */

import { buildCall } from "#test/e2e/node/v3/differential/rpcs.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { ROOT } from "#test/support/linearizability/v3/grants.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { sendAs } from "./calls.ts";
import type { Members } from "./members.ts";
import type { Watcher } from "./watcher.ts";

/** The longest pause between compactions. */
const PAUSE_MS = 800;

export class Compactor {
  /** An upper bound on the compacted revision. */
  last = 0;
  readonly #members: Members;
  readonly #recorder: Watcher;
  readonly #random: Random;
  readonly #hasEtcd: boolean;
  #holds = 0;

  /**
   * @param recorder The watcher that must not miss any event.
   * @param hasEtcd Whether some members are etcd. Version 3.4 loses deletions at the exact revision of a compaction,
   *   yet accepts a watch from there.
   */
  constructor(members: Members, recorder: Watcher, seed: number, hasEtcd: boolean) {
    this.#members = members;
    this.#recorder = recorder;
    this.#random = createSeededRandom(seed);
    this.#hasEtcd = hasEtcd;
  }

  /** Requests no further compaction until `work` has ended. One that has begun goes on. */
  async holdDuring<T>(work: () => Promise<T>): Promise<T> {
    this.#holds++;
    try {
      return await work();
    } finally {
      this.#holds--;
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(this.#random.below(PAUSE_MS), signal);
      const news = this.#recorder.lastRevision - this.last;
      if (news <= 0 || this.#holds > 0) continue;
      const revision = this.last + 1 + this.#random.below(news);
      if (this.#hasEtcd && this.#recorder.sawDeletion(revision)) continue;
      this.last = revision;
      const request = buildCall("compact", { revision: BigInt(revision) });
      // A lagging member may not have the revision yet. The next compaction covers it.
      await sendAs(this.#random.pick(this.#members.all), ROOT, request);
    }
  }
}
