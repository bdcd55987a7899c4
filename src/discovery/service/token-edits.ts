/** The operations that change an existing token: its settings, its owner key, or the list of a DNS token. */
import type { Token, TokenCluster } from "../rules/cluster.ts";
import {
  type EditedList,
  editMemberList,
  type ReplacedList,
  replaceMemberList,
  requireEditable,
} from "../rules/dns/dns-token.ts";
import { type EditedSettings, editSettings, requireUnsigned, setOwnerKey } from "../rules/edit-token.ts";
import { confirmCluster } from "../rules/follow/observe.ts";
import type { Caller, ListEdit, MemberEdit } from "../rules/requests.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import type { TokenSettings } from "../rules/settings.ts";
import { requireLive } from "../rules/token-state.ts";
import type { EventLog } from "./event-log.ts";
import type { TokenChanges } from "./token-changes.ts";

export class TokenEdits {
  readonly #changes: TokenChanges;
  readonly #rules: Rules;
  readonly #events: EventLog;

  constructor(changes: TokenChanges, rules: Rules, events: EventLog) {
    this.#changes = changes;
    this.#rules = rules;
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

  /**
   * Records that the offered cluster is the token's own. Nothing changes if that cluster is no longer offered.
   * @throws RefusedError like `setSettings`.
   */
  async confirmCluster(token: Token, clusterId: string, caller: Caller): Promise<void> {
    const { result } = await this.#changes.apply({ token, caller, refusal: "edit refused" }, (state) => {
      const cluster = requireUnsigned(requireLive(state, caller));
      const isNew = cluster.observation?.confirmedId !== clusterId;
      const confirmed = isNew ? confirmCluster(cluster, clusterId) : undefined;
      return { state: confirmed ?? cluster, quota: "essential" as const, confirmed };
    });
    if (result.confirmed)
      this.#events.write("cluster confirmed", result.state, caller, { "cluster-id": clusterId });
  }

  /**
   * Edits the list of a DNS token.
   * @throws RefusedError like `requireLive`, `requireEditable`, `editMemberList` and `TokenChanges.apply`.
   */
  async editMember(token: Token, edit: MemberEdit, caller?: Caller): Promise<EditedList> {
    const { result } = await this.#changes.apply({ token, caller, refusal: "edit refused" }, (state) => {
      const edited = editMemberList(this.#rules, requireEditable(requireLive(state, caller)), edit);
      return { state: edited.cluster, events: 1, quota: "essential", edited };
    });
    this.#events.logEdit(result.state, result.edited, caller);
    return result.edited;
  }

  /**
   * Replaces the list of a DNS token.
   * @throws RefusedError like `requireLive`, `requireEditable`, `replaceMemberList` and `TokenChanges.apply`.
   */
  async replaceMembers(token: Token, edit: ListEdit, caller?: Caller): Promise<ReplacedList> {
    const { result } = await this.#changes.apply({ token, caller, refusal: "edit refused" }, (state) => {
      const replaced = replaceMemberList(this.#rules, requireEditable(requireLive(state, caller)), edit);
      return { state: replaced.cluster, events: 1, quota: "essential", replaced };
    });
    const { cluster, members, settings } = result.replaced;
    for (const edited of members) this.#events.logEdit(cluster, edited, caller);
    for (const { name, to } of settings)
      this.#events.write("setting changed", cluster, caller, { setting: name, value: to });
    return result.replaced;
  }
}
