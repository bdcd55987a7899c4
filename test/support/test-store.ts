/**
 * The store under test. The test files in `BOTH_STORES` (vitest.config.ts) run once with each store.
 * A temporary folder identifies a registry: it holds the SQLite file, or its path is the prefix in etcd.
 */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { RETRY_MS, type Timers } from "#discovery/registry/etcd/timers.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import type { Keyspace } from "#etcd-api/client/keyspace.ts";
import { silentLogger } from "#lib/log/logger.ts";

export const ENDPOINT = process.env["TEST_STORE_ENDPOINT"] ?? "";

export const STORE = ENDPOINT === "" ? "sqlite" : "etcd";

/** Selects an expected value that depends on the store. SQLite has one sequence of indexes, and etcd has one per token. */
export function selectByStore<T>(values: Readonly<Record<typeof STORE, T>>): T {
  return values[STORE];
}

/** Returns the flags for `quorate serve`. */
export function getStoreFlags(folder: string): string[] {
  return selectByStore({
    sqlite: [`--data-dir=${folder}`],
    etcd: [
      `--data-dir=${folder}`,
      "--store=etcd",
      `--store-endpoints=${ENDPOINT}`,
      `--store-prefix=${folder}/`,
    ],
  });
}

/** Lets a test replace methods of the layer below the registry. */
export interface Intercept {
  readonly sqlite?: (store: SqliteRegistry) => void;
  readonly etcd?: (keyspace: Keyspace) => void;
}

/** Opens the `registry` for `createDiscovery`. Only the code of that store is loaded. @param logger For SQLite only. */
export async function openTestRegistry(
  folder: string,
  intercept: Intercept = {},
  logger = silentLogger,
  zoneSettings?: string,
): Promise<Registry> {
  if (STORE === "sqlite") {
    const { openSqliteRegistry } = await import("#discovery/registry/sqlite/open-sqlite.ts");
    const store = await openSqliteRegistry(join(folder, "registry.db"), logger);
    await store.startJournal(zoneSettings);
    intercept.sqlite?.(store);
    return store;
  }
  const { EtcdRegistry } = await import("#discovery/registry/etcd/etcd-registry.ts");
  const { openSingleMemberKeyspace: patientKeyspace } = await import("./single-member-keyspace.ts");
  const keyspace = patientKeyspace(ENDPOINT);
  intercept.etcd?.(keyspace);
  return EtcdRegistry.open({ keyspace, prefix: `${folder}/`, timers: PATIENT_TIMERS, zoneSettings });
}

/** The registry's time limits are this many times longer, so that a busy machine does not look like an outage. */
const TIMEOUT_FACTOR = 30;
/** Keep the real timers, so that a test that stops the clock does not stop the store. */
const { setTimeout, clearTimeout, performance } = globalThis;

const PATIENT_TIMERS: Timers = {
  now: () => performance.now(),
  after(ms, run) {
    const timer = setTimeout(run, ms === RETRY_MS ? ms : ms * TIMEOUT_FACTOR);
    return () => clearTimeout(timer);
  },
  nextTurn: () => nextTurn(),
};
