/** The flags that name a service's registry. Without them, it is that of the packaged service on this machine. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { InstalledService } from "#cli/support/installed-service.ts";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { type EtcdStoreOptions, readStoreOptions, STORE_FLAGS } from "#discovery/config/store-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { type FlagValues, type MergedGroups, text } from "#lib/flags/flags.ts";

export const REGISTRY_FLAGS = {
  Registry: {
    "data-dir": text("data directory of `quorate serve`", "./quorate-data", "DIR"),
  },
  Store: STORE_FLAGS,
};

export interface FoundRegistry {
  readonly dataDir: string;
  /** The path of a SQLite registry, or an etcd store. */
  readonly store: string | EtcdStoreOptions;
}

export function findRegistry(
  values: FlagValues<MergedGroups<typeof REGISTRY_FLAGS>>,
  given: ReadonlySet<string>,
): FoundRegistry {
  const isNamed = [...given].some((name) => name in REGISTRY_FLAGS.Registry || name in STORE_FLAGS);
  const installed = isNamed ? undefined : InstalledService.find();
  if (installed !== undefined && existsSync(join(values.dataDir, REGISTRY_FILE)))
    throw new UsageError(`both ${values.dataDir} and the installed service have a registry`, {
      advice: "set --data-dir, or run the command in another directory",
    });
  installed?.checkSpelling(REGISTRY_FLAGS);
  const etcd = installed?.readOptions().etcd ?? readStoreOptions(values, given);
  const dataDir = installed?.readDataDir() ?? values.dataDir;
  return { dataDir, store: etcd ?? join(dataDir, REGISTRY_FILE) };
}
