/**
 * Stops the front ends of quorate 0.6 from using the registry, before the first entry is written in the current format.
 * Otherwise they would stay ready, and leave each such token out of their zone transfers. Every step is a
 * compare-and-swap on the key `meta`, so any number of front ends can run this at once, or repeat it after a crash.
 */
import type { TxnOperation } from "#etcd-api/client/keyspace.ts";
import { parseMeta, type RegistryMeta } from "./meta.ts";
import { buildReadTxn, type StoreLink } from "./store-link.ts";
import { backOff, sleep } from "./timers.ts";
import { FORMAT } from "./token-entry.ts";

/** A front end reads `meta` every second. This covers two of those reads. */
const CLEAR_CACHES_MS = 2000;
/** By then, a front end has seen the new format or has given up on the store, and its last writes have ended. */
const FENCE_MS = 10_000;

export function needsUpgrade({ format, isUpgrading }: RegistryMeta): boolean {
  return format !== FORMAT || isUpgrading === true;
}

/** Fails this front end's requests until the next successful probe. @throws StoreError */
export async function upgradeFormat(link: StoreLink): Promise<void> {
  const { layout, logger, timers } = link;
  link.suspend(
    link.createError("registry_busy", "it is being upgraded", { advice: "try again in a few seconds" }),
  );
  // No front end has ever used a prefix without these keys, so there is nobody to wait for.
  const compare = [layout.meta, layout.updated, layout.wallClock].map((key) => ({ key, modRevision: 0 }));
  await link.probe({ compare, success: [putMeta(link, { ...parseMeta(undefined), format: FORMAT })] });
  if (!needsUpgrade(await changeMeta(link, (meta) => meta))) return;

  logger.info(
    { "wait-ms": CLEAR_CACHES_MS + FENCE_MS },
    "upgrading the registry; stop any front end that still runs quorate 0.6",
  );
  // A front end that has lost the store keeps answering from its caches, but it drops them whenever this base changes.
  for (const end = timers.now() + CLEAR_CACHES_MS; timers.now() < end; await backOff(timers))
    await changeMeta(link, (meta) =>
      meta.format === FORMAT ? meta : { ...meta, serialBase: meta.serialBase + 1 },
    );
  await changeMeta(link, (meta) =>
    meta.format === FORMAT ? meta : { ...meta, format: FORMAT, isUpgrading: true },
  );
  await sleep(timers, FENCE_MS);
  await changeMeta(link, (meta) => ({ ...meta, isUpgrading: undefined }));
  logger.info("upgraded the registry");
}

/** Like `StoreLink.modify`, but it works while the link is suspended. Returns what is stored afterwards. */
async function changeMeta(
  link: StoreLink,
  change: (meta: RegistryMeta) => RegistryMeta,
): Promise<RegistryMeta> {
  const key = link.layout.meta;
  for (;;) {
    const { ranges } = await link.probe(buildReadTxn([{ key }]));
    const pair = ranges[0]?.pairs[0];
    const before = parseMeta(pair);
    const after = change(before);
    const compare = [{ key, modRevision: pair?.modRevision ?? 0 }];
    if (after === before || (await link.probe({ compare, success: [putMeta(link, after)] })).succeeded)
      return after;
  }
}

function putMeta({ layout }: StoreLink, meta: RegistryMeta): TxnOperation {
  return { type: "put", key: layout.meta, value: JSON.stringify(meta) };
}
