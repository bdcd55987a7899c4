/**
 * Converts the entries that earlier versions stored in etcd. Version 0.7 set `meta` to format 2, but only converted an
 * entry when its token changed, so only the mark `isConverted` proves that no old entry is left.
 *
 * Every step is a compare-and-swap, so any number of front ends can run this at once, or repeat it after a crash.
 */
import { BATCH_BYTES_MAX } from "#discovery/registry/etcd/batcher.ts";
import { CONVERTED_FORMAT, parseMeta, type RegistryMeta } from "#discovery/registry/etcd/meta.ts";
import { readPage, type ScannedToken } from "#discovery/registry/etcd/scan.ts";
import { buildReadTxn, type StoreLink } from "#discovery/registry/etcd/store-link.ts";
import { backOff, sleep } from "#discovery/registry/etcd/timers.ts";
import { FORMAT, parseEntry, type TokenEntry } from "#discovery/registry/etcd/token-entry.ts";
import { createDamageError } from "#discovery/registry/store.ts";
import type { KeyspacePair, RangeQuery, RangeResult, TxnOperation } from "#etcd-api/client/keyspace.ts";
import { must } from "#lib/assert.ts";
import { hasCode } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { upgradeRecord, upgradeReservations } from "./old-record.ts";
import { createProgressLog } from "./progress.ts";

/** The format of the entries of quorate 0.2 to 0.6. */
const OLD_FORMAT = 1;
/** A front end reads `meta` every second. This covers two of those reads. */
const CLEAR_CACHES_MS = 2000;
/** By then, a front end has seen the new format or has given up on the store, and its last writes have ended. */
const FENCE_MS = 10_000;
/** etcd allows 128 operations in a transaction, and the nested ones count too. */
const BATCH_TOKENS_MAX = 100;
/** A registry of more tokens is read in several spans (`readPage`). */
const SINGLE_SPAN_TOKENS_MAX = 4000;

/** Returns an old entry in today's form, or undefined if it has that form already or is damaged. */
export function upgradeEntry({ token, pair, entry }: ScannedToken): TokenEntry | undefined {
  if (entry !== undefined) {
    const state = upgradeReservations(entry.state);
    return state && { ...entry, state };
  }
  const { format, index, writes, state: old, isHashed, hasRightExpiry } = parseJsonObject(pair.value) ?? {};
  if (format !== OLD_FORMAT) return undefined;
  const state = upgradeRecord(token, old, {
    isTokenLabel: isHashed !== true,
    hasRightExpiry: hasRightExpiry === true,
  });
  return parseEntry(token, JSON.stringify({ format: FORMAT, index, writes, state }));
}

/**
 * Converts a registry whose `meta` lacks the mark `isConverted`, and sets that mark. If no entry is old, the registry keeps
 * its format, so that older front ends can go on using it. This front end's requests fail until its next probe.
 * @returns false if the registry needs no conversion, but is too full to take the mark.
 * @throws StoreError
 */
export async function convertRegistry(link: StoreLink, metaPair: KeyspacePair | undefined): Promise<boolean> {
  link.suspend(
    link.createError("registry_busy", "it is being upgraded", { advice: "try again in a minute" }),
  );
  const meta = parseMeta(metaPair);
  if (meta.format === FORMAT && !(await hasOldEntry(link))) {
    try {
      await swapMeta(link, metaPair, { ...meta, isConverted: true });
      return true;
    } catch (error) {
      if (hasCode(error, "registry_full")) return false;
      throw error;
    }
  }
  await stopOlderFrontEnds(link);
  await convertEntries(link);
  // A new base makes every front end drop its caches, and the secondaries transfer the zones.
  await changeMeta(link, (it) =>
    it.isConverted ? it : { ...it, isConverted: true, serialBase: it.serialBase + 1 },
  );
  link.logger.info({ to: CONVERTED_FORMAT }, "converted the registry");
  return true;
}

async function hasOldEntry(link: StoreLink): Promise<boolean> {
  for await (const page of readPages(link, await countTokens(link)))
    if (page.some((scanned) => upgradeEntry(scanned) !== undefined)) return true;
  return false;
}

/** They would otherwise stay ready, and leave converted tokens out of their zones, or publish them under other names. */
async function stopOlderFrontEnds(link: StoreLink): Promise<void> {
  const { logger, timers } = link;
  logger.info(
    { "wait-ms": CLEAR_CACHES_MS + FENCE_MS },
    "the registry has to be converted; front ends of older versions can no longer use it",
  );
  const changeOld = (change: (meta: RegistryMeta) => RegistryMeta): Promise<void> =>
    changeMeta(link, (meta) => (meta.format === CONVERTED_FORMAT ? meta : change(meta)));
  // A front end of 0.6 that cannot use its store keeps answering from its caches, but drops them when the base changes.
  // Nothing makes it drop what it caches between the last base and the new format, so the upgrade guide says to stop it.
  for (const end = timers.now() + CLEAR_CACHES_MS; timers.now() < end; await backOff(timers))
    await changeOld((meta) => ({ ...meta, serialBase: meta.serialBase + 1 }));
  await changeOld((meta) => ({ ...meta, format: CONVERTED_FORMAT }));
  await sleep(timers, FENCE_MS);
}

async function convertEntries(link: StoreLink): Promise<void> {
  const { layout, logger } = link;
  const total = await countTokens(link);
  const logProgress = createProgressLog(logger, total);
  const batch: TxnOperation[] = [];
  let batchBytes = 0;
  const flush = async (): Promise<void> => {
    batchBytes = 0;
    if (batch.length > 0) await link.probe({ compare: [], success: batch.splice(0) });
  };
  let done = 0;
  for await (const page of readPages(link, total)) {
    // An entry that moves to a later key is read twice.
    logProgress(Math.min(done, total));
    for (const scanned of page) {
      const { token, pair } = scanned;
      const entry = upgradeEntry(scanned);
      if (entry === undefined) {
        if (scanned.entry !== undefined) continue;
        const error = createDamageError(layout.prefix, layout.describePlace(token, pair));
        logger.error({ error }, "kept a damaged token as it is");
        continue;
      }
      const value = JSON.stringify(entry);
      const bytes = Buffer.byteLength(value);
      if (batch.length === BATCH_TOKENS_MAX || batchBytes + bytes > BATCH_BYTES_MAX) await flush();
      batch.push(buildSwap(pair, layout.tokenKey(token), value));
      batchBytes += bytes;
    }
    done += page.length;
  }
  await flush();
}

/**
 * The keys that point to a token stay as they are. If one schedules an expiry that no longer applies, the sweep deletes it.
 * @param key Differs from the old key for a minted token of 0.2, which was stored under its own name instead of its hash.
 */
function buildSwap(old: KeyspacePair, key: string, value: string): TxnOperation {
  const compare = [{ key: old.key, modRevision: old.modRevision }];
  const success: TxnOperation[] = [{ type: "put", key, value }];
  if (key !== old.key) {
    compare.push({ key, modRevision: 0 });
    success.push({ type: "delete", key: old.key });
  }
  return { type: "txn", compare, success };
}

/** Reads each page at the current revision, so that a compaction does not interrupt a long conversion. */
async function* readPages(link: StoreLink, total: number): AsyncGenerator<readonly ScannedToken[]> {
  const bytes = total > SINGLE_SPAN_TOKENS_MAX ? Number.POSITIVE_INFINITY : 0;
  let cursor: string | undefined;
  do {
    const { tokens, next } = await readPage((query) => read(link, query), link.layout, bytes, cursor);
    yield tokens;
    cursor = next;
  } while (cursor !== undefined);
}

async function countTokens(link: StoreLink): Promise<number> {
  return (await read(link, { ...link.layout.tokens, countOnly: true })).count;
}

async function read(link: StoreLink, query: RangeQuery): Promise<RangeResult> {
  return must((await link.probe(buildReadTxn([query]))).ranges[0], () => "a read has no result");
}

/** Like `StoreLink.modify`, but it works while the link is suspended. */
async function changeMeta(link: StoreLink, change: (meta: RegistryMeta) => RegistryMeta): Promise<void> {
  for (;;) {
    const [pair] = (await read(link, { key: link.layout.meta })).pairs;
    // A missing key counts as the old format, because old front ends would reject the new base along with any other.
    const before = { ...parseMeta(pair), ...(pair === undefined && { format: OLD_FORMAT }) };
    const after = change(before);
    if (after === before || (await swapMeta(link, pair, after))) return;
  }
}

async function swapMeta(
  link: StoreLink,
  old: KeyspacePair | undefined,
  meta: RegistryMeta,
): Promise<boolean> {
  const key = link.layout.meta;
  const compare = [{ key, modRevision: old?.modRevision ?? 0 }];
  const put: TxnOperation = { type: "put", key, value: JSON.stringify(meta) };
  return (await link.probe({ compare, success: [put] })).succeeded;
}
