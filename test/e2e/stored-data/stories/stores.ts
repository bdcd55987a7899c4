/** The two stores of a registry, as a fixture holds them. */
import type { Site } from "../site.ts";

export interface Store {
  readonly name: string;
  /** The flags of `quorate serve`. */
  readonly flags: readonly string[];
  /** Starts an empty store. */
  create(site: Site): Promise<unknown>;
  /** Returns the file or folder that holds the registry. The service must have stopped. */
  save(site: Site): Promise<string>;
  /** Starts the store from what `save` has returned. */
  restore(site: Site): Promise<unknown>;
}

export const SQLITE: Store = {
  name: "sqlite",
  flags: ["--data-dir=registry"],
  create: () => Promise.resolve(),
  save: () => Promise.resolve("registry"),
  restore: () => Promise.resolve(),
};

const PORT = 2679;
const ENDPOINT = `http://127.0.0.1:${PORT}`;

export const ETCD: Store = {
  name: "etcd",
  flags: ["--store=etcd", `--store-endpoints=${ENDPOINT}`],
  create: (site) => site.startEtcd("store", PORT),
  async save(site) {
    await site.etcdctl(`--endpoints=${ENDPOINT}`, "snapshot", "save", "store.db");
    return "store.db";
  },
  restore: (site) => site.restoreEtcd("store.db", PORT),
};
