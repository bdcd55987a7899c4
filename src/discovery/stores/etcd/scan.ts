/** Reads all tokens of a registry at one revision, a page at a time. */
import type { Pair, RangeQuery, RangeResult } from "../../../wire/etcd/keyspace.ts";
import type { Token } from "../../cluster.ts";
import type { Layout } from "./layout.ts";
import { parseRecord, type TokenRecord } from "./token-record.ts";

const PAGE_TOKENS = 200;
/** etcd counts all keys of a span for each page. A larger registry is read in 256 spans, to avoid quadratic work. */
const SINGLE_SPAN_TOKENS_MAX = 10_000;

export interface ScannedToken {
  readonly token: Token;
  readonly pair: Pair;
  /** Undefined if the value is unreadable. */
  readonly record: TokenRecord | undefined;
}

/** @param at The revision to read, or 0 for the current one. The scan fails if that revision is compacted meanwhile. */
export async function* scanTokens(
  range: (query: RangeQuery) => Promise<RangeResult>,
  { tokens }: Layout,
  at = 0,
): AsyncGenerator<ScannedToken> {
  const all = await range({ ...tokens, countOnly: true, revision: at });
  const revision = at === 0 ? all.revision : at;
  const length = all.count > SINGLE_SPAN_TOKENS_MAX ? 255 : 0;
  const ends = Array.from({ length }, (_, byte) => tokens.key + (byte + 1).toString(16).padStart(2, "0"));
  let { key } = tokens;
  for (const end of [...ends, tokens.end]) {
    while (key !== end) {
      const { pairs, more } = await range({ key, end, revision, limit: PAGE_TOKENS });
      for (const pair of pairs) {
        const token = pair.key.slice(tokens.key.length) as Token;
        yield { token, pair, record: parseRecord(token, pair.value) };
      }
      key = more ? `${pairs.at(-1)?.key}\0` : end;
    }
  }
}
