/** The keys of a registry below its prefix. docs/internals/registry.md describes them. */

import type { Token } from "#discovery/rules/cluster.ts";
import { isCluster, type TokenState } from "#discovery/rules/cluster-rules.ts";
import { type KeySpan, type Operation, prefixSpan } from "#wire/etcd/keyspace.ts";
import { reverseLabels } from "../sqlite/sqlite-rows.ts";
import type { TokenRecord } from "./token-record.ts";

/** Clusters are listed by the time at which they expire, and tombstones by the time at which they are forgotten. */
export type Schedule = "expire" | "forget";

/** Enough for every time that a Date can hold. */
const TIME_DIGITS = 16;

export class Layout {
  /** Ends with a slash. */
  readonly prefix: string;
  readonly counts: string;
  readonly lock: string;
  readonly meta: string;
  readonly probe: string;
  readonly tokens: Required<KeySpan>;
  /** Written with every batch of changes. Its revision is the position of the registry. */
  readonly updated: string;
  readonly wallClock: string;
  /** Covers `tokens`, `updated` and `wallClock`, which sort after all other keys. */
  readonly watched: KeySpan;

  constructor(prefix: string) {
    this.prefix = prefix;
    this.counts = `${prefix}counts`;
    this.lock = `${prefix}lock`;
    this.meta = `${prefix}meta`;
    this.probe = `${prefix}probe`;
    this.tokens = prefixSpan(`${prefix}tokens/`);
    this.updated = `${prefix}updated`;
    this.wallClock = `${prefix}wall-clock`;
    this.watched = { key: this.tokens.key, end: prefixSpan(this.wallClock).end };
  }

  /** The spans of all tokens and their pointers. */
  get folders(): readonly KeySpan[] {
    return ["domains", "expire", "forget", "tokens"].map((name) => prefixSpan(`${this.prefix}${name}/`));
  }

  token(token: Token): string {
    return this.tokens.key + token;
  }

  tokenOf(key: string): Token | undefined {
    return key.startsWith(this.tokens.key) ? (key.slice(this.tokens.key.length) as Token) : undefined;
  }

  domain(domain: string): string {
    return `${this.prefix}domains/${reverseLabels(domain)}`;
  }

  /** Returns the start of a schedule's keys for one millisecond. */
  due(schedule: Schedule, time: number): string {
    return `${this.prefix}${schedule}/${String(Math.ceil(time)).padStart(TIME_DIGITS, "0")}/`;
  }

  /** Returns the keys that point to a token in this state. Their value is the token. */
  pointers(state: TokenState): readonly string[] {
    if (state === undefined) return [];
    if (!isCluster(state)) return [this.due("forget", state.forgetAt) + state.token];
    return [
      ...(state.domain === undefined ? [] : [this.domain(state.domain)]),
      ...(state.expiresAt === undefined ? [] : [this.due("expire", state.expiresAt) + state.token]),
    ];
  }

  /** Returns the writes that replace a token's record and its pointers. The record's own write comes first. */
  operations(token: Token, before: TokenRecord | undefined, after: TokenRecord | undefined): Operation[] {
    const [old, wanted] = [this.pointers(before?.state), this.pointers(after?.state)];
    return [
      after === undefined
        ? { type: "delete", key: this.token(token) }
        : { type: "put", key: this.token(token), value: JSON.stringify(after) },
      ...old.filter((key) => !wanted.includes(key)).map((key): Operation => ({ type: "delete", key })),
      ...wanted
        .filter((key) => !old.includes(key))
        .map((key): Operation => ({ type: "put", key, value: token })),
    ];
  }
}
