/** What remains of a deleted token, and the operations that bring a token back. */
import { isComplete, type Token, type TokenCluster, type Tombstone } from "../rules/cluster.ts";
import { restoreContents, restoreDnsToken } from "../rules/create-cluster.ts";
import type { Caller, CreateRequest } from "../rules/requests.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import { toDeletionTombstone } from "../rules/token-state.ts";
import type { Evictor } from "./evictor.ts";
import type { ChangeRequest, TokenChanges } from "./token-changes.ts";

export class DeletedTokens {
  readonly #changes: TokenChanges;
  readonly #rules: Rules;
  readonly #evictor: Evictor;

  constructor(changes: TokenChanges, rules: Rules, evictor: Evictor) {
    this.#changes = changes;
    this.#rules = rules;
    this.#evictor = evictor;
  }

  /**
   * A public service keeps no contents, because a stranger who deletes a token expects its addresses to be gone. A signed
   * token needs none, because its cluster can create it again.
   */
  toTombstone(cluster: TokenCluster, now: number): Tombstone {
    const tombstone = toDeletionTombstone(this.#rules, cluster, now);
    if (cluster.kind === "signed" || !isComplete(cluster) || this.#rules.isPublic === true) return tombstone;
    return this.#evictor.hasRoomForContents ? { ...tombstone, contents: cluster } : tombstone;
  }

  /** Brings back a deleted token as it was. @throws RefusedError like `restoreContents` and `TokenChanges.apply`. */
  async restore(token: Token, caller?: Caller): Promise<TokenCluster> {
    const change: ChangeRequest = { token, caller, refusal: "token refused" };
    const { result } = await this.#changes.apply(change, (state, moment) => ({
      state: restoreContents(this.#rules, state, moment),
      events: 1,
      quota: "essential" as const,
    }));
    return result.state;
  }

  /** Creates a DNS token again from a list. @throws RefusedError like `restoreDnsToken` and `TokenChanges.apply`. */
  async restoreList(token: Token, request: CreateRequest): Promise<TokenCluster> {
    const change: ChangeRequest = { token, caller: request.caller, refusal: "token refused" };
    const { result } = await this.#changes.apply(change, (state, moment) => ({
      state: restoreDnsToken(this.#rules, token, request, state, moment),
      events: 1,
    }));
    return result.state;
  }
}
