/** Reopens paused tokens from outside the service. Access to the store is the permission, so it needs no key. */
import { RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { EtcdStoreOptions } from "../config/store-flags.ts";
import { connectStore } from "./etcd/connect-store.ts";
import { EtcdRegistry } from "./etcd/etcd-registry.ts";
import { setPaused } from "./pause-tokens.ts";
import { askService } from "./sqlite/sqlite-backup.ts";

/**
 * @param store The path of a SQLite registry, or an etcd store.
 * @param hash The `hashToken` of the only token to reopen.
 * @returns the number of tokens that were reopened.
 */
export async function reopenTokens(store: string | EtcdStoreOptions, hash?: string): Promise<number> {
  if (typeof store !== "string") {
    const keyspace = await connectStore(store, silentLogger, "write");
    const registry = await EtcdRegistry.open({ keyspace, prefix: store.prefix });
    try {
      return await setPaused(registry, false, hash);
    } finally {
      await registry.close();
    }
  }
  const count = await askService(store, `reopen ${hash ?? "all"}`, /^reopened (\d+)$/);
  if (count !== undefined) return Number(count);
  throw new RefusedError("registry_missing", `no running service uses ${store}`, {
    advice: "start the service, or set --data-dir to its data directory",
  });
}
