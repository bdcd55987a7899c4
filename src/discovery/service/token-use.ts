/** Postpones the expiry of a token from which a proxy starts. */
import type { Logger } from "pino";
import { hasCode } from "#lib/errors.ts";
import { isOutage } from "../registry/store.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { hashToken } from "../rules/hash-token.ts";
import { postponeExpiry } from "../rules/lifetime.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import { isCluster } from "../rules/token-state.ts";
import type { ChangeOutcome, TokenChanges } from "./token-changes.ts";

export class TokenUse {
  readonly #changes: TokenChanges;
  readonly #rules: Rules;
  readonly #logger: Logger;
  /** The tokens that are being written. A whole fleet of proxies may start at once. */
  readonly #pending = new Set<Token>();

  constructor(changes: TokenChanges, rules: Rules, logger: Logger) {
    this.#changes = changes;
    this.#rules = rules;
    this.#logger = logger;
  }

  /**
   * Call this when a client reads a token's size. etcd's proxy does not register, but every discovery client begins with
   * that read. The read does not wait for the write, and succeeds without it.
   * @param now Milliseconds since 1970.
   */
  recordStart(cluster: TokenCluster, now: number): void {
    const { token } = cluster;
    if (postponeExpiry(this.#rules, cluster, now) === cluster || this.#pending.has(token)) return;
    this.#pending.add(token);
    void this.#changes
      .apply(
        { token },
        (state, moment): ChangeOutcome => ({
          state: isCluster(state) ? postponeExpiry(this.#rules, state, moment.now) : state,
          quota: "optional",
        }),
      )
      .catch((error: unknown) => {
        if (isOutage(error) || hasCode(error, "stopping")) return;
        this.#logger.warn({ token: hashToken(token), error }, "could not postpone a token's expiry");
      })
      .finally(() => this.#pending.delete(token));
  }
}
