/** The keys of a registry below its prefix. docs/internals/registry.md explains the design. */

import { getExpiry, type Token, type TokenRecord } from "#discovery/rules/cluster.ts";
import { labelToKey, tokenToKey } from "#discovery/rules/dns/dns-label.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { isCluster } from "#discovery/rules/token-state.ts";
import { type KeySpan, type KeyspacePair, prefixSpan, type TxnOperation } from "#etcd-api/client/keyspace.ts";
import { reverseLabels } from "../sqlite/sqlite-rows.ts";
import type { TokenEntry } from "./token-entry.ts";

/** Clusters are listed by the time at which they expire, and tombstones by the time at which they are forgotten. */
export type Schedule = "expire" | "forget";

/** Enough for every time that a Date can hold. */
const TIME_DIGITS = 16;
/** Finds the token in a record's JSON. Quotes inside JSON strings are escaped, so a client's text cannot match. */
const TOKEN_FIELD = /"token":"([0-9a-f]+)"/;

export class Layout {
  /** Ends with a slash. */
  readonly prefix: string;
  readonly activity: Required<KeySpan>;
  /** Held by the front end that looks at clusters. */
  readonly followLock: string;
  readonly lock: string;
  readonly meta: string;
  readonly probe: string;
  readonly tokens: Required<KeySpan>;
  /** Written with every batch of changes, as a JSON list of its tokens. Its revision is the position of the registry. */
  readonly updated: string;
  readonly wallClock: string;
  /** Covers `tokens`, `updated` and `wallClock`, between which no other keys sort. */
  readonly watched: KeySpan;
  /** The DNS settings of the last zone transfer (etcd-journal.ts). */
  readonly zones: string;

  constructor(prefix: string) {
    this.prefix = prefix;
    this.activity = prefixSpan(`${prefix}activity/`);
    this.followLock = `${prefix}follow-lock`;
    this.lock = `${prefix}lock`;
    this.meta = `${prefix}meta`;
    this.probe = `${prefix}probe`;
    this.tokens = prefixSpan(`${prefix}tokens/`);
    this.updated = `${prefix}updated`;
    this.wallClock = `${prefix}wall-clock`;
    this.watched = { key: this.tokens.key, end: prefixSpan(this.wallClock).end };
    this.zones = `${prefix}zones`;
  }

  /** The spans of all tokens and their pointers. */
  get folders(): readonly KeySpan[] {
    return ["domains", "expire", "forget", "idempotency", "tokens"].map((name) =>
      prefixSpan(`${this.prefix}${name}/`),
    );
  }

  tokenKey(token: Token): string {
    return this.tokens.key + tokenToKey(token);
  }

  /** Returns the key of the token with this hashed label. */
  labelKey(label: string): string {
    return this.tokens.key + labelToKey(label);
  }

  /**
   * Returns the token that a key in `tokens` belongs to. If the key is a hash and its value is damaged, the result is a
   * name that has no readable record.
   */
  parseToken({ key, value }: Pick<KeyspacePair, "key" | "value">): Token {
    const name = key.slice(this.tokens.key.length);
    const token = name.endsWith("/") ? TOKEN_FIELD.exec(value)?.[1] : undefined;
    return (token !== undefined && tokenToKey(token) === name ? token : name) as Token;
  }

  /** Tells the operator where a token's value is. A custom token is its own key, and a secret, so its revision stands in. */
  describePlace(token: Token, { modRevision }: { readonly modRevision: number }): string {
    const key = tokenToKey(token);
    // `parseToken` returns the key itself if the value is too damaged to name its token.
    const hash = token.endsWith("/") ? "" : `hash ${hashToken(token)}, `;
    return hash + (key.endsWith("/") ? `key tokens/${key}` : `revision ${modRevision}`);
  }

  domainKey(domain: string): string {
    return `${this.prefix}domains/${reverseLabels(domain)}`;
  }

  idempotencyKey(hash: string): string {
    return `${this.prefix}idempotency/${hash}`;
  }

  /** Returns the start of a schedule's keys for one millisecond. */
  dueKey(schedule: Schedule, time: number): string {
    return `${this.prefix}${schedule}/${String(Math.ceil(time)).padStart(TIME_DIGITS, "0")}/`;
  }

  /** Returns the keys that point to a token in this state. Their value is the token. */
  listPointers(state: TokenRecord | undefined): readonly string[] {
    if (state === undefined) return [];
    const byKey = state.idempotencyHash === undefined ? [] : [this.idempotencyKey(state.idempotencyHash)];
    if (!isCluster(state)) return [...byKey, this.dueKey("forget", state.forgetAt) + state.token];
    const { domain } = state.settings;
    const expiresAt = getExpiry(state);
    return [
      ...byKey,
      ...(domain === undefined ? [] : [this.domainKey(domain)]),
      ...(expiresAt === undefined ? [] : [this.dueKey("expire", expiresAt) + state.token]),
    ];
  }

  /** Returns the writes that replace a token's record and its pointers. The record's own write comes first. */
  buildOperations(
    token: Token,
    before: TokenEntry | undefined,
    after: TokenEntry | undefined,
  ): TxnOperation[] {
    const old = this.listPointers(before?.state);
    const wanted = this.listPointers(after?.state);
    const own = this.tokenKey(token);
    return [
      after === undefined
        ? { type: "delete", key: own }
        : { type: "put", key: own, value: JSON.stringify(after) },
      ...old.filter((key) => !wanted.includes(key)).map((key): TxnOperation => ({ type: "delete", key })),
      ...wanted
        .filter((key) => !old.includes(key))
        .map((key): TxnOperation => ({ type: "put", key, value: token })),
    ];
  }
}
