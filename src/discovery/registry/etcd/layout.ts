/** The keys of a registry below its prefix. docs/internals/registry.md describes them. */

import type { Token } from "#discovery/rules/cluster.ts";
import { isCluster, type TokenState } from "#discovery/rules/cluster-rules.ts";
import { isMintedToken } from "#discovery/rules/domain-name.ts";
import { type KeySpan, type Operation, type Pair, prefixSpan } from "#wire/etcd/keyspace.ts";
import { reverseLabels } from "../sqlite/sqlite-rows.ts";
import { keyOfLabel, keyOfToken } from "../token-key.ts";
import type { TokenRecord } from "./token-record.ts";

/** Clusters are listed by the time at which they expire, and tombstones by the time at which they are forgotten. */
export type Schedule = "expire" | "forget";

/** Enough for every time that a Date can hold. */
const TIME_DIGITS = 16;
/** Quotes inside JSON strings are escaped, so a client's text cannot match. */
const TOKEN_FIELD = /"token":"([0-9a-f]+)"/;

export class Layout {
  /** Ends with a slash. */
  readonly prefix: string;
  readonly activity: Required<KeySpan>;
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
    this.activity = prefixSpan(`${prefix}activity/`);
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
    return ["domains", "expire", "forget", "idempotency", "tokens"].map((name) =>
      prefixSpan(`${this.prefix}${name}/`),
    );
  }

  /**
   * Returns a token's key.
   * @param record The token's stored record. Without it, the result is the key of a new token.
   */
  token(token: Token, record?: Pick<TokenRecord, "isHashed">): string {
    const isOld = record !== undefined && record.isHashed !== true && isMintedToken(token);
    return this.tokens.key + (isOld ? token : keyOfToken(token));
  }

  /** Returns the key of the token with this hashed label. */
  label(label: string): string {
    return this.tokens.key + keyOfLabel(label);
  }

  /**
   * Returns the token that a key in `tokens` belongs to. If the key is a hash and its value is damaged, the result is a
   * name that has no readable record.
   */
  tokenOf({ key, value }: Pick<Pair, "key" | "value">): Token {
    const name = key.slice(this.tokens.key.length);
    const token = name.endsWith("/") ? TOKEN_FIELD.exec(value)?.[1] : undefined;
    return (token !== undefined && keyOfToken(token) === name ? token : name) as Token;
  }

  domain(domain: string): string {
    return `${this.prefix}domains/${reverseLabels(domain)}`;
  }

  idempotency(hash: string): string {
    return `${this.prefix}idempotency/${hash}`;
  }

  /** Returns the start of a schedule's keys for one millisecond. */
  due(schedule: Schedule, time: number): string {
    return `${this.prefix}${schedule}/${String(Math.ceil(time)).padStart(TIME_DIGITS, "0")}/`;
  }

  /** Returns the keys that point to a token in this state. Their value is the token. */
  pointers(state: TokenState): readonly string[] {
    if (state === undefined) return [];
    const byKey = state.idempotencyHash === undefined ? [] : [this.idempotency(state.idempotencyHash)];
    if (!isCluster(state)) return [...byKey, this.due("forget", state.forgetAt) + state.token];
    return [
      ...byKey,
      ...(state.domain === undefined ? [] : [this.domain(state.domain)]),
      ...(state.expiresAt === undefined ? [] : [this.due("expire", state.expiresAt) + state.token]),
    ];
  }

  /** Returns the writes that replace a token's record and its pointers. The record's own write comes first. */
  operations(token: Token, before: TokenRecord | undefined, after: TokenRecord | undefined): Operation[] {
    const old = this.pointers(before?.state);
    const wanted = this.pointers(after?.state);
    const own = this.token(token, before ?? after);
    return [
      after === undefined
        ? { type: "delete", key: own }
        : { type: "put", key: own, value: JSON.stringify(after) },
      ...old.filter((key) => !wanted.includes(key)).map((key): Operation => ({ type: "delete", key })),
      ...wanted
        .filter((key) => !old.includes(key))
        .map((key): Operation => ({ type: "put", key, value: token })),
    ];
  }
}
