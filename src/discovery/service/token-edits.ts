/** The operations that change the settings or the owner key of an open token or a DNS token. */
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { requireLive } from "../rules/cluster-rules.ts";
import { type EditedSettings, editSettings, requireUnsigned, setOwnerKey } from "../rules/edit-token.ts";
import type { Caller } from "../rules/requests.ts";
import type { TokenSettings } from "../rules/settings.ts";
import type { EventLog } from "./event-log.ts";
import type { TokenChanges } from "./token-changes.ts";

export class TokenEdits {
  readonly #changes: TokenChanges;
  readonly #events: EventLog;

  constructor(changes: TokenChanges, events: EventLog) {
    this.#changes = changes;
    this.#events = events;
  }

  /** @throws RefusedError like `requireLive`, `requireUnsigned` and `TokenChanges.apply`. */
  async setSettings(token: Token, named: TokenSettings, caller: Caller): Promise<EditedSettings> {
    const { result } = await this.#changes.apply({ token, caller, refusal: "edit refused" }, (state) => ({
      ...editSettings(requireUnsigned(requireLive(state, caller)), named),
      quota: "essential" as const,
    }));
    for (const { name, to } of result.changes)
      this.#events.write("setting changed", result.state, caller, { setting: name, value: to });
    return result;
  }

  /** @throws RefusedError like `setSettings` and `setOwnerKey`. */
  async setOwnerKey(token: Token, hash: string, mayReplace: boolean, caller: Caller): Promise<TokenCluster> {
    const { result } = await this.#changes.apply({ token, caller, refusal: "edit refused" }, (state) => ({
      state: setOwnerKey(requireUnsigned(requireLive(state, caller)), hash, mayReplace),
      quota: "essential" as const,
    }));
    this.#events.write("owner key issued", result.state, caller);
    return result.state;
  }
}
