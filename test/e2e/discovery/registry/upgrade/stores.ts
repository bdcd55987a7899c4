/** The two places for a registry, as their administrator sees them: a folder, or a prefix in etcd. */
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";

export const STORE_TYPES = ["sqlite", "etcd"] as const;

export interface Store {
  /** The flags of `quorate serve` and `quorate registry backup`. */
  readonly flags: readonly string[];
  /** The flags of `quorate registry copy` that make this store its target. */
  readonly targetFlags: readonly string[];
  /** Copies the stored bytes to a new store, without quorate's help. No service may be running. */
  clone(name: string): Promise<Store> | Store;
}

export class SqliteStore implements Store {
  readonly flags: readonly string[];
  readonly targetFlags: readonly string[];
  readonly file: string;
  readonly #dir: string;

  constructor(dir: string) {
    mkdirSync(dir, { mode: 0o700 });
    this.#dir = dir;
    this.file = join(dir, "registry.db");
    this.flags = [`--data-dir=${dir}`];
    this.targetFlags = [`--to=${dir}`];
  }

  clone(name: string): SqliteStore {
    const dir = `${this.#dir}-${name}`;
    const clone = new SqliteStore(dir);
    cpSync(this.#dir, dir, { recursive: true });
    return clone;
  }
}

export interface StoreServer {
  readonly url: string;
  /** Runs etcdctl against the server, and returns its output. */
  etcdctl(...args: readonly string[]): Promise<string>;
  /** Sends a request to the server's JSON gateway. */
  post(path: string, body: object): Promise<unknown>;
}

export class EtcdStore implements Store {
  readonly flags: readonly string[];
  readonly targetFlags: readonly string[];
  readonly #server: StoreServer;
  readonly #name: string;
  readonly #prefix: string;

  constructor(server: StoreServer, name: string) {
    this.#server = server;
    this.#name = name;
    this.#prefix = `/${name}/`;
    this.flags = ["--store=etcd", `--store-endpoints=${server.url}`, `--store-prefix=${this.#prefix}`];
    this.targetFlags = [`--to=${server.url}`, `--store-prefix=${this.#prefix}`];
  }

  async clone(name: string): Promise<EtcdStore> {
    const clone = new EtcdStore(this.#server, `${this.#name}-${name}`);
    await clone.write(Object.entries(await this.read("")));
    return clone;
  }

  /** Returns the values of the keys that begin with `start`. Keys are relative to the registry's prefix. */
  async read(start: string): Promise<Record<string, string>> {
    const output = await this.#server.etcdctl("get", "--prefix", this.#prefix + start, "--write-out=json");
    const { kvs = [] } = JSON.parse(output) as { kvs?: { key: string; value?: string }[] };
    return Object.fromEntries(
      kvs.map(({ key, value = "" }) => [fromBase64(key).slice(this.#prefix.length), fromBase64(value)]),
    );
  }

  async write(pairs: readonly (readonly [key: string, value: string])[]): Promise<void> {
    const success = pairs.map(([key, value]) => ({
      request_put: { key: toBase64(this.#prefix + key), value: toBase64(value) },
    }));
    await this.#server.post("/v3/kv/txn", { success });
  }
}

function toBase64(text: string): string {
  return Buffer.from(text).toString("base64");
}

function fromBase64(encoded: string): string {
  return Buffer.from(encoded, "base64").toString();
}
