/** Opens the two ends of a copy, and closes them afterwards. */

import { describeStore, type EtcdStoreOptions } from "#discovery/config/store-flags.ts";
import type { Keyspace } from "#etcd-api/client/keyspace.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { connectStore, type StoreUse } from "../etcd/connect-store.ts";
import type { ServiceFile } from "../sqlite/service-files.ts";
import { type CopyOptions, type CopyResult, copyRegistry } from "./copy-registry.ts";
import { EtcdLocation, EtcdTarget, openEtcdSource } from "./etcd-copy.ts";
import { openSqliteSource, SqliteTarget } from "./sqlite-copy.ts";

export type RegistryAddress =
  EtcdStoreOptions | { readonly file: string; readonly purpose: "backup" | "registry" };

/**
 * Copies a registry between two addresses.
 * @param files The files to pack into the target, if that is an SQLite file.
 * @throws RefusedError or EnvironmentError
 */
export async function copyBetween(
  from: RegistryAddress,
  to: RegistryAddress,
  options: Pick<CopyOptions, "isLive" | "pauses" | "onProgress" | "beforePublish">,
  files: readonly ServiceFile[] = [],
): Promise<CopyResult> {
  const keyspaces: Keyspace[] = [];
  const connect = async (etcd: EtcdStoreOptions, use: StoreUse): Promise<EtcdLocation> => {
    const keyspace = await connectStore(etcd, silentLogger, use);
    keyspaces.push(keyspace);
    return new EtcdLocation(keyspace, etcd.prefix, describeStore(etcd));
  };
  try {
    return await copyRegistry({
      ...options,
      openSource: async () =>
        "file" in from ? openSqliteSource(from.file) : openEtcdSource(await connect(from, "read")),
      openTarget: async () =>
        "file" in to
          ? (await SqliteTarget.open(to.file, to.purpose)).include(files)
          : EtcdTarget.open(await connect(to, "write")),
    });
  } catch (cause) {
    if (!(cause instanceof Error && "syscall" in cause)) throw cause;
    throw new EnvironmentError("copy_failed", `cannot copy the registry: ${cause.message}`, { cause });
  } finally {
    for (const keyspace of keyspaces) keyspace.close();
  }
}
