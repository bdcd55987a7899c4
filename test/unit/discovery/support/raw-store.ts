/** Both stores, with access to the text that they hold for a token. The etcd store is simulated. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { onTestFinished } from "vitest";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import type { CopySource } from "#discovery/registry/copy/copy-registry.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import type { Token, TokenRecord } from "#discovery/rules/cluster.ts";
import { LAYOUT } from "#test/sim/registry/deployment.ts";
import { type CrashableStore, ETCD, SQLITE } from "./crashable-store.ts";

/** A SQLite registry locks its file, so close it before you call another method. */
export interface RawStore {
  open(zoneSettings?: string): Promise<Registry>;
  openSource(): Promise<CopySource>;
  readText(token: Token): string;
  writeText(token: Token, text: string): void;
}

export const RAW_STORES = [
  { name: "SQLite", createStore: createSqliteStore },
  { name: "etcd", createStore: createEtcdStore },
];

export function createSqliteStore(): RawStore & { readonly path: string } {
  const folder = SQLITE.create();
  const path = join(folder, REGISTRY_FILE);
  const query = (sql: string, ...values: string[]): string => {
    const db = new Database(path);
    try {
      return (
        db
          .prepare<string[], string>(sql)
          .pluck()
          .get(...values) ?? ""
      );
    } finally {
      db.close();
    }
  };
  return {
    ...bindLocation(SQLITE, folder),
    path,
    readText: (token) => query("SELECT record FROM tokens WHERE token = ?", token),
    writeText: (token, text) =>
      query("UPDATE tokens SET record = ? WHERE token = ? RETURNING token", text, token),
  };
}

function createEtcdStore(): RawStore {
  const etcd = ETCD.create();
  return {
    ...bindLocation(ETCD, etcd),
    readText: (token) => etcd.range({ key: LAYOUT.tokenKey(token) }).pairs[0]?.value ?? "",
    writeText: (token, value) => etcd.write({ type: "put", key: LAYOUT.tokenKey(token), value }),
  };
}

function bindLocation<Location>(
  store: CrashableStore<Location>,
  location: Location,
): Pick<RawStore, "open" | "openSource"> {
  return {
    async open(zoneSettings) {
      const registry = await store.open(location, zoneSettings);
      onTestFinished(() => registry.close());
      return registry;
    },
    openSource: () => store.openSource(location),
  };
}

/** Stores a record as it is, without asking any rule. */
export async function putRecord(registry: Registry, record: TokenRecord): Promise<void> {
  await registry.update(record.token, () => ({ result: undefined, states: [record], events: 1 }));
}
