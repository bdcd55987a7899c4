/** Opens the store that `--store` names. Only `--store etcd` loads the etcd client. */
import { join } from "node:path";
import type { Registry as MetricRegistry } from "prom-client";
import type { Logger } from "#lib/log/logger.ts";
import { REGISTRY_FILE, type ServeOptions } from "../config/serve-flags.ts";
import { storeLocation } from "../config/store-flags.ts";
import type { Registry } from "./registry.ts";
import { openBackupSocket } from "./sqlite/backup-socket.ts";
import { openSqliteStore } from "./sqlite/sqlite.ts";
import type { Store } from "./store.ts";

export interface OpenedStore {
  readonly store: Store | Registry;
  /** A path or URLs, for the log. */
  readonly location: string;
  readonly metrics?: MetricRegistry;
  /** Lets `quorate backup` reach a store that this process has locked. */
  readonly serveBackups?: () => Promise<{ close(): Promise<void> }>;
}

/** @throws EnvironmentError if the store cannot be used. */
export async function openStore({ etcd, data }: ServeOptions, logger: Logger): Promise<OpenedStore> {
  if (etcd === undefined) {
    const location = join(data, REGISTRY_FILE);
    const store = await openSqliteStore(location, logger);
    return {
      store,
      location,
      serveBackups: () => openBackupSocket(store, location, logger.named("discovery/backup")),
    };
  }
  const { connectStore } = await import("./etcd/connect-store.ts");
  const { EtcdRegistry } = await import("./etcd/etcd-registry.ts");
  const store = await EtcdRegistry.open({
    keyspace: await connectStore(etcd, logger),
    prefix: etcd.prefix,
    logger,
  });
  return { store, location: storeLocation(etcd), metrics: store.metrics };
}
