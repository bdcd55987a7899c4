/** Reads all tokens of a registry a page at a time, and drops the tombstones among them. */
import type { Token } from "#discovery/rules/cluster.ts";
import { isMintedToken } from "#discovery/rules/dns/domain-name.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { rejectCursor } from "#discovery/rules/rejection.ts";
import { isCluster } from "#discovery/rules/token-state.ts";
import type {
  KeyspacePair,
  RangeQuery,
  RangeResult,
  TxnCondition,
  TxnOperation,
} from "#etcd-api/client/keyspace.ts";
import type { ReadEvictable, StatePage } from "../registry.ts";
import type { Layout } from "./layout.ts";
import { parseMeta } from "./meta.ts";
import type { StoreLink } from "./store-link.ts";
import { parseEntry, type TokenEntry } from "./token-entry.ts";
import type { EtcdTokenReader } from "./token-reader.ts";

const PAGE_TOKENS = 200;
/**
 * The page size for a retry. A full page of the largest tokens has 200 MB and can time out, but this many tokens always
 * fit in one call.
 */
const SMALL_PAGE_TOKENS = 8;
/** etcd counts all keys of a span for each page. A larger registry is read in 256 spans, to avoid quadratic work. */
const SINGLE_SPAN_TOKENS_MAX = 10_000;
/** The same limit for a caller that knows only the size of the registry. */
const SINGLE_SPAN_BYTES_MAX = 4 * 1024 * 1024;
const SPAN_ENDS = Array.from({ length: 255 }, (_, byte) => (byte + 1).toString(16).padStart(2, "0"));

export interface ScannedToken {
  readonly token: Token;
  readonly pair: KeyspacePair;
  /** Undefined if the value is unreadable. */
  readonly entry: TokenEntry | undefined;
}

/**
 * Yields all tokens at one revision. The scan fails if that revision is compacted meanwhile.
 * @param at The revision to read, or 0 for the current one.
 */
export async function* scanTokens(
  range: (query: RangeQuery) => Promise<RangeResult>,
  layout: Layout,
  at = 0,
): AsyncGenerator<ScannedToken> {
  const { tokens } = layout;
  const all = await range({ ...tokens, countOnly: true, revision: at });
  const revision = at === 0 ? all.revision : at;
  const ends = all.count > SINGLE_SPAN_TOKENS_MAX ? SPAN_ENDS.map((end) => tokens.key + end) : [];
  let { key } = tokens;
  for (const end of [...ends, tokens.end]) {
    while (key !== end) {
      const { pairs, more } = await readSome(range, { key, end, revision });
      for (const pair of pairs) yield parsePair(layout, pair);
      key = more ? `${pairs.at(-1)?.key}\0` : end;
    }
  }
}

/**
 * Reads one page of tokens. It reads at the current revision, so that a cursor works at every front end and after a
 * compaction.
 */
export async function readPage(
  range: (query: RangeQuery) => Promise<RangeResult>,
  layout: Layout,
  registryBytes: number,
  cursor = "/",
): Promise<{ readonly tokens: readonly ScannedToken[]; readonly next: string | undefined }> {
  if (!cursor.startsWith("/")) rejectCursor();
  const { tokens } = layout;
  const first = cursor.slice(1);
  const spanEnd = registryBytes > SINGLE_SPAN_BYTES_MAX ? SPAN_ENDS.find((end) => end > first) : undefined;
  const end = spanEnd === undefined ? tokens.end : tokens.key + spanEnd;
  const { pairs, more } = await readSome(range, { key: tokens.key + first, end });
  const last = more ? pairs.at(-1) : undefined;
  return {
    tokens: pairs.map((pair) => parsePair(layout, pair)),
    next: last === undefined ? spanEnd && `/${spanEnd}` : getCursorAfterKey(layout, last.key),
  };
}

function parsePair(layout: Layout, pair: KeyspacePair): ScannedToken {
  const token = layout.parseToken(pair);
  return { token, pair, entry: parseEntry(token, pair.value) };
}

/** See `Registry.openEvictable`. etcd has no index by network, so this reads all tokens once, and keeps only names. */
export async function openEvictable(
  link: StoreLink,
  reader: EtcdTokenReader,
  networks: ReadonlySet<string>,
  now: number,
  stopping: AbortSignal,
): Promise<ReadEvictable> {
  const queues = new Map([...networks].map((network) => [network, [] as { token: Token; at: number }[]]));
  for await (const { entry } of scanTokens(link.range, link.layout)) {
    if (stopping.aborted) break;
    if (entry === undefined) continue;
    const { state } = entry;
    const { network, protectedUntil } = computeFootprint(state);
    // A tombstone does not say when its token was created, so it goes first.
    const at = isCluster(state) ? state.createdAt : 0;
    if (protectedUntil <= now) queues.get(network)?.push({ token: state.token, at });
  }
  for (const queue of queues.values()) queue.sort((a, b) => a.at - b.at);
  return async (network, count) => {
    const oldest = queues.get(network)?.splice(0, count) ?? [];
    const versions = oldest.map(async ({ token }) => ({ token, ...(await reader.read(token)) }));
    return oldest.length === 0 ? undefined : toStatePage(link, await Promise.all(versions), undefined);
  };
}

export function toStatePage(
  link: StoreLink,
  versions: readonly StoredTombstone[],
  next: string | undefined,
): StatePage {
  const forget: StatePage["forget"] = async (tombstones) => {
    const stored = tombstones.flatMap((tombstone) => {
      const found = versions.find(({ entry }) => entry?.state === tombstone);
      return found === undefined ? [] : [{ ...found, tombstone }];
    });
    return (await forgetTombstones(link, stored)).map(({ tombstone }) => tombstone);
  };
  return { states: versions.flatMap(({ entry }) => entry?.state ?? []), next, forget };
}

function readSome(
  range: (query: RangeQuery) => Promise<RangeResult>,
  query: RangeQuery,
): Promise<RangeResult> {
  return range({ ...query, limit: PAGE_TOKENS }).catch(() => range({ ...query, limit: SMALL_PAGE_TOKENS }));
}

/**
 * Returns the cursor that continues after `key`. A cursor is a slash, followed by the lowest key in `tokens` that is
 * still to be read.
 */
export function getCursorAfterKey({ tokens }: Layout, key: string): string {
  return `/${key.slice(tokens.key.length)}\0`;
}

// ---- dropping tombstones

/** etcd allows 128 operations in a transaction, and the nested ones count too. */
const BATCH_TOKENS = 100;

interface StoredTombstone {
  readonly token: Token;
  readonly entry: TokenEntry | undefined;
  readonly modRevision: number;
}

/** Drops tombstones, and returns those that were dropped. A token that has changed since it was read is kept. */
export async function forgetTombstones<T extends StoredTombstone>(
  link: StoreLink,
  tombstones: readonly T[],
  guards: readonly TxnCondition[] = [],
): Promise<T[]> {
  const indexes = tombstones.flatMap(({ token, entry }) =>
    isMintedToken(token) ? [] : (entry?.index ?? []),
  );
  if (indexes.length > 0)
    await link.modify(link.layout.meta, (pair) => {
      const meta = parseMeta(pair);
      return { ...meta, indexFloor: Math.max(meta.indexFloor, ...indexes) };
    });
  const dropped: T[] = [];
  for (let start = 0; start < tombstones.length; start += BATCH_TOKENS) {
    const batch = tombstones.slice(start, start + BATCH_TOKENS);
    const success = batch.map(
      ({ token, entry, modRevision }): TxnOperation => ({
        type: "txn",
        compare: [{ key: link.layout.tokenKey(token), modRevision }],
        success: link.layout.buildOperations(token, entry, undefined),
      }),
    );
    const { nested } = await link.write({ compare: guards, success });
    dropped.push(...batch.filter((_, at) => nested[at]?.succeeded === true));
  }
  return dropped;
}
