/** The operations that change what a token knows about its running cluster. */
import type { SyncRequest } from "#discovery-api/messages/sync.ts";
import { RefusedError } from "#lib/errors.ts";
import { isComplete, type Token } from "../rules/cluster.ts";
import { requireUnsigned } from "../rules/edit-token.ts";
import { type Followed, isFollowable } from "../rules/follow/known-members.ts";
import type { Look } from "../rules/follow/look.ts";
import { type LookMemory, type Observed, observe } from "../rules/follow/observe.ts";
import { applySync, type Synced, type SyncMoment } from "../rules/follow/sync.ts";
import { postponeExpiry } from "../rules/lifetime.ts";
import { rejectRequest } from "../rules/rejection.ts";
import type { Caller } from "../rules/requests.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import { requireLive } from "../rules/token-state.ts";
import type { EventLog } from "./event-log.ts";
import type { ChangeOutcome, TokenChanges } from "./token-changes.ts";

export interface RecordedLook extends Observed {
  /** Set if the storage limit has no room for the observation, even in its reserve. */
  readonly rejection?: RefusedError;
}

export class Following {
  readonly #changes: TokenChanges;
  readonly #rules: Rules;
  readonly #events: EventLog;

  constructor(changes: TokenChanges, rules: Rules, events: EventLog) {
    this.#events = events;
    this.#changes = changes;
    this.#rules = rules;
  }

  /**
   * Applies the service's own look at a cluster. Most looks find nothing new, and then the store is not even asked.
   * @param cluster The token as it was when the look began.
   */
  async recordLook(cluster: Followed, look: Look, memory?: LookMemory): Promise<RecordedLook> {
    const first = this.#observe(cluster, look, memory);
    if (first.state === cluster) return first;
    try {
      const { result } = await this.#changes.apply(
        { token: cluster.token },
        (state): Observed & ChangeOutcome => {
          const isSame = isFollowable(state) && state.createdIndex === cluster.createdIndex;
          if (!isSame || state.settings.follow === false) return { ...first, state };
          return { ...this.#observe(state, look, memory), quota: "essential" };
        },
      );
      return result;
    } catch (error) {
      if (error instanceof RefusedError) return { ...first, rejection: error };
      throw error;
    }
  }

  /**
   * Applies what the token's owner has seen.
   * @throws RefusedError not_complete, or like `requireLive`, `requireUnsigned`, `applySync` and `TokenChanges.apply`.
   */
  async recordSync(token: Token, request: SyncRequest, moment: SyncMoment, caller: Caller): Promise<Synced> {
    const { result } = await this.#changes.apply(
      { token, caller, refusal: "edit refused" },
      (state, { now }) => {
        const cluster = requireUnsigned(requireLive(state, caller));
        if (!isComplete(cluster))
          rejectRequest("not_complete", "this token is still waiting for its founders", {
            advice: "sync it once its cluster runs",
          });
        const synced = applySync(this.#rules, cluster, request, moment);
        if (synced.outcome !== "seen") return synced;
        return { ...synced, state: postponeExpiry(this.#rules, synced.state, now) };
      },
    );
    // The command repeats its request while a member may be restarting.
    if (request.switch_to !== undefined && request.memory === undefined && result.outcome === "seen")
      this.#events.write("cluster confirmed", result.state, caller, { "cluster-id": request.switch_to });
    return result;
  }

  /** The state is the input object itself if nothing needs to be stored. */
  #observe(before: Followed, look: Look, memory?: LookMemory): Observed & { readonly state: Followed } {
    const observed = observe(before, look, memory);
    const { observation, outcome } = observed;
    const after = observation === before.observation ? before : { ...before, observation };
    return { ...observed, state: outcome === "seen" ? postponeExpiry(this.#rules, after, look.now) : after };
  }
}
