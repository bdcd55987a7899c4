/** Opens the registry that `--store` names. Only `--store etcd` loads the etcd client. */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Registry as MetricRegistry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { writePrivateFile } from "#net/pki/key-files.ts";
import { REGISTRY_FILE, type ServeOptions } from "../config/serve-flags.ts";
import { describeStore } from "../config/store-flags.ts";
import { describeFrontEnd, FrontEnds } from "./front-ends.ts";
import { describePause, setPaused } from "./pause-tokens.ts";
import type { Registry } from "./registry.ts";
import { openBackupSocket } from "./sqlite/backup-socket.ts";
import { openSqliteRegistry } from "./sqlite/open-sqlite.ts";
import { isBackup, unpackServiceFiles } from "./sqlite/service-files.ts";

export interface OpenedRegistry {
  readonly registry: Registry;
  /** A path or URLs, for the log. */
  readonly location: string;
  readonly metrics?: MetricRegistry;
  /** Absent if the store has only one front end. */
  readonly frontEnds?: FrontEnds;
  /** Lets `quorate registry backup` reach a store that this process has locked. */
  readonly serveBackups?: () => Promise<{ close(): Promise<void> }>;
}

/**
 * @param zoneSettings The hash of everything but the tokens that the zones' records depend on. Only a service with
 * secondaries has it, and the registry then keeps a journal.
 * @throws EnvironmentError if the store cannot be used.
 */
export async function openRegistry(
  options: ServeOptions,
  logger: Logger,
  zoneSettings?: string,
): Promise<OpenedRegistry> {
  const { etcd, data } = options;
  if (etcd === undefined) {
    const location = join(data, REGISTRY_FILE);
    // Once it is open, a backup looks like any other registry. The mark survives a crash before its tokens are paused.
    const mark = `${location}.restored`;
    if (isBackup(location)) writePrivateFile(mark, "");
    const store = await openSqliteRegistry(location, logger, options.memory.tokenCacheBytes);
    try {
      await store.startJournal(zoneSettings);
      const count = existsSync(mark) ? await setPaused(store, true) : 0;
      if (count > 0) logger.warn(describePause(count));
      rmSync(mark, { force: true });
    } catch (error) {
      await store.close();
      throw error;
    }
    return {
      registry: store,
      location,
      serveBackups: () =>
        openBackupSocket(
          store,
          location,
          logger.child({ caller: "discovery/registry/sqlite/backup-socket" }),
        ),
    };
  }
  const { connectStore } = await import("./etcd/connect-store.ts");
  const { EtcdRegistry } = await import("./etcd/etcd-registry.ts");
  const frontEnds = new FrontEnds(describeFrontEnd(options), logger.child({ caller: "discovery/registry" }));
  const registry = await EtcdRegistry.open({
    keyspace: await connectStore(etcd, logger),
    prefix: etcd.prefix,
    cacheBytes: options.memory.tokenCacheBytes,
    frontEnds,
    zoneSettings,
    logger,
  });
  return { registry, location: describeStore(etcd), metrics: registry.metrics, frontEnds };
}

/**
 * Unpacks the keys from a backup that was restored as the registry file. Call this before anything generates new keys.
 * @returns whether a public service has a registry, but not the admin key that it would have generated.
 */
export function restoreKeys({ etcd, data, access, publicHost }: ServeOptions, logger: Logger): boolean {
  const registry = join(data, REGISTRY_FILE);
  if (etcd !== undefined || !existsSync(registry)) return false;
  for (const change of unpackServiceFiles(registry)) logger.warn(change);
  return publicHost !== undefined && access.generatesAdminKey && !existsSync(access.adminKeyFile);
}
