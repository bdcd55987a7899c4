/** Both stores of the registry, for `crashAtEveryStep`. Every batch and page is as small as possible. */
import { join } from "node:path";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import type { CopySource, CopyTarget } from "#discovery/registry/copy/copy-registry.ts";
import { EtcdLocation, EtcdTarget, openEtcdSource } from "#discovery/registry/copy/etcd-copy.ts";
import { openSqliteSource, SqliteTarget } from "#discovery/registry/copy/sqlite-copy.ts";
import { EtcdRegistry } from "#discovery/registry/etcd/etcd-registry.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import type { RangeQuery, RangeResult } from "#etcd-api/client/keyspace.ts";
import { LAYOUT } from "#test/sim/registry/deployment.ts";
import { Machine } from "#test/sim/registry/machine.ts";
import { MemoryEtcd } from "#test/sim/registry/memory-etcd.ts";
import { VirtualTime } from "#test/sim/virtual-time.ts";
import type { Storage } from "#test/support/crash-at-every-step.ts";
import { createFolderStorage } from "#test/support/folder-storage.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

/** `Location` is where a registry is stored: a data directory or an etcd cluster. */
export interface CrashableStore<Location> {
  readonly create: () => Location;
  readonly storage: (location: Location) => Storage<Location>;
  readonly open: (location: Location, zoneSettings?: string) => Promise<Registry>;
  readonly openSource: (location: Location) => Promise<CopySource>;
  readonly openTarget: (location: Location) => Promise<CopyTarget>;
}

export const SQLITE: CrashableStore<string> = {
  create: createTemporaryFolder,
  storage: createFolderStorage,
  async open(folder, zoneSettings) {
    const registry = await openSqliteRegistry(join(folder, REGISTRY_FILE));
    if (zoneSettings !== undefined) await registry.startJournal(zoneSettings);
    return registry;
  },
  openSource: (folder) => openSqliteSource(join(folder, REGISTRY_FILE)),
  openTarget: (folder) => SqliteTarget.open(join(folder, REGISTRY_FILE), "registry", 1),
};

export const ETCD: CrashableStore<MemoryEtcd> = {
  create: () => new MemoryEtcd(),
  storage: (etcd) => ({
    freeze() {
      const frozen = etcd.clone();
      // The lease of a crashed front end expires.
      frozen.write({ type: "delete", key: LAYOUT.lock });
      return () => frozen.clone();
    },
    watch(onChange) {
      const listener = (events: readonly { type: string; key: string }[]): void =>
        onChange(events.map(({ type, key }) => `${type} ${key}`).join(", "));
      etcd.listeners.add(listener);
      return () => etcd.listeners.delete(listener);
    },
  }),
  open(etcd, zoneSettings) {
    const machine = new SmallPageMachine(new TimeWithoutLimits(), etcd);
    return EtcdRegistry.open({ keyspace: machine, timers: machine, prefix: LAYOUT.prefix, zoneSettings });
  },
  openSource: (etcd) => openEtcdSource(connect(etcd)),
  openTarget: (etcd) => EtcdTarget.open(connect(etcd), 1),
};

function connect(etcd: MemoryEtcd): EtcdLocation {
  return new EtcdLocation(new SmallPageMachine(new TimeWithoutLimits(), etcd), LAYOUT.prefix, "etcd");
}

/** Reads one token at a time. */
class SmallPageMachine extends Machine {
  override range(query: RangeQuery, timeoutMs: number): Promise<RangeResult> {
    const isPage = query.limit !== undefined && query.keysOnly !== true;
    return super.range(isPage ? { ...query, limit: 1 } : query, timeoutMs);
  }
}

const LATENCY_MS_MAX = 2;

/** Delivers messages in the next turn of the event loop. No time limit, lease or periodic check is ever due. */
class TimeWithoutLimits extends VirtualTime {
  override after(ms: number, run: () => void): () => void {
    const immediate = ms <= LATENCY_MS_MAX ? setImmediate(run) : undefined;
    return () => clearImmediate(immediate);
  }
}
