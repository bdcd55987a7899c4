/** Forgets the past while it is watched, but for what the log of all changes is still to be told of. */
import { encodeCompactionRequest, newCompactionRequest } from "../../../src/wire/proto/gen/rpc.ts";
import { type Random, seededRandom } from "../../discovery/torture/random.ts";
import { ROOT } from "../../linearizability/v3/grants.ts";
import { pause } from "../node-faults/pause.ts";
import { ask } from "../v3-differential/rpcs.ts";
import { askAs } from "./calls.ts";
import type { AnyMember } from "./members.ts";
import type { Watcher } from "./watcher.ts";

/** Between two compactions, at most. */
const PAUSE_MS = 800;

export class Compactor {
  /** Nothing later was ever compacted. */
  last = 0;
  readonly #members: AnyMember;
  readonly #recorder: Watcher;
  readonly #random: Random;
  readonly #hasEtcd: boolean;

  /**
   * @param recorder That must not miss anything.
   * @param hasEtcd Whether some members are etcd's: 3.4 forgets what was deleted at the very revision of a compaction, and
   * refuses no watch from there on.
   */
  constructor(members: AnyMember, recorder: Watcher, seed: number, hasEtcd: boolean) {
    this.#members = members;
    this.#recorder = recorder;
    this.#random = seededRandom(seed);
    this.#hasEtcd = hasEtcd;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(this.#random.below(PAUSE_MS), signal);
      const news = this.#recorder.told - this.last;
      if (news <= 0) continue;
      const revision = this.last + 1 + this.#random.below(news);
      if (this.#hasEtcd && this.#recorder.sawDeletion(revision)) continue;
      this.last = revision;
      const request = ask("compact", encodeCompactionRequest, newCompactionRequest({ revision }));
      // A member that is behind does not know the revision yet; the next compaction takes it along.
      await askAs(this.#members.any(this.#random), ROOT, request);
    }
  }
}
