/** Opens the registry that `--store` names. Only `--store etcd` loads the etcd client. */
import { join } from "node:path";
import type { Registry as MetricRegistry } from "@prometheus-io/client";
import type { Logger } from "#lib/log/logger.ts";
import { REGISTRY_FILE, type ServeOptions } from "../config/serve-flags.ts";
import { storeLocation } from "../config/store-flags.ts";
import { LocalRegistry } from "./local-registry.ts";
import type { Registry } from "./registry.ts";
import { openBackupSocket } from "./sqlite/backup-socket.ts";
import { openSqliteStore } from "./sqlite/sqlite.ts";

export interface OpenedRegistry {
  readonly registry: Registry;
  /** A path or URLs, for the log. */
  readonly location: string;
  readonly metrics?: MetricRegistry;
  /** Lets `quorate registry backup` reach a store that this process has locked. */
  readonly serveBackups?: () => Promise<{ close(): Promise<void> }>;
}

/** @throws EnvironmentError if the store cannot be used. */
export async function openRegistry({ etcd, data }: ServeOptions, logger: Logger): Promise<OpenedRegistry> {
  if (etcd === undefined) {
    const location = join(data, REGISTRY_FILE);
    const store = await openSqliteStore(location, logger);
    return {
      registry: new LocalRegistry(store, logger),
      location,
      serveBackups: () =>
        openBackupSocket(store, location, logger.named("discovery/registry/sqlite/backup-socket")),
    };
  }
  const { connectStore } = await import("./etcd/connect-store.ts");
  const { EtcdRegistry } = await import("./etcd/etcd-registry.ts");
  const registry = await EtcdRegistry.open({
    keyspace: await connectStore(etcd, logger),
    prefix: etcd.prefix,
    logger,
  });
  return { registry, location: storeLocation(etcd), metrics: registry.metrics };
}
