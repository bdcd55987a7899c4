/** A client that keeps writing through a proxy: with etcdctl over gRPC, with the v2 API and with the JSON gateway. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { FORM, sendRequest } from "#test/support/lab/rig/http.ts";

const APIS = ["grpc", "v2", "gateway"] as const;
type Api = (typeof APIS)[number];

/** Each write over gRPC starts a process, so those are rarer. */
const PAUSE_MS: Record<Api, number> = { grpc: 2000, v2: 1000, gateway: 1000 };

export interface ClientFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

interface Write {
  readonly api: Api;
  readonly key: string;
  readonly startedAt: number;
  readonly endedAt: number;
  /** etcdctl's output or the response, unless the write was acknowledged. */
  readonly error: string | undefined;
}

export class Writer {
  readonly url: string;
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly #tls: ClientFiles | undefined;
  readonly #writes: Write[] = [];
  #loops: readonly Promise<void>[] = [];
  #isRunning = false;
  #count = 0;

  constructor(lab: Lab, etcd: EtcdBinaries, url: string, tls?: ClientFiles) {
    this.#lab = lab;
    this.#etcd = etcd;
    this.url = url;
    this.#tls = tls;
    lab.beforeClose(() => {
      this.#isRunning = false;
    });
  }

  /** The keys of the acknowledged v3 writes. */
  get acknowledged(): readonly string[] {
    return this.#writes.filter(({ api, error }) => api !== "v2" && error === undefined).map(({ key }) => key);
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  /** Waits until every API has acknowledged a write that begins from now on. Returns how long each took, in ms. */
  async awaitWrites(): Promise<Record<Api, number>> {
    const since = performance.now();
    const { grpc, v2, gateway } = await this.#awaitEach("a write", ({ error }) => error === undefined);
    const measure = ({ endedAt }: Write): number => Math.round(endedAt - since);
    return { grpc: measure(grpc), v2: measure(v2), gateway: measure(gateway) };
  }

  /** Waits until every API has rejected a write for this reason. Returns the error of the v2 API. */
  async awaitRefusals(reason: RegExp): Promise<string> {
    const { v2 } = await this.#awaitEach(`the error ${reason}`, ({ error = "" }) => reason.test(error));
    return v2.error ?? "";
  }

  /** Sends an HTTP/1.1 request to the proxy. */
  request(path: string, method = "GET", body = "") {
    const tls = this.#tls && {
      ca: readFileSync(this.#tls.ca),
      cert: readFileSync(this.#tls.cert),
      key: readFileSync(this.#tls.key),
    };
    return sendRequest(this.url + path, { method, headers: method === "PUT" ? FORM : {}, ...tls }, body);
  }

  /** Begins to write if necessary, and goes on until `stop`. */
  #awaitEach(what: string, isWanted: (write: Write) => boolean): Promise<Record<Api, Write>> {
    const since = performance.now();
    if (!this.#isRunning) {
      this.#isRunning = true;
      this.#loops = APIS.map((api) => this.#keepWriting(api));
    }
    const find = (wanted: Api): Write | undefined => {
      const writes = this.#writes.filter(({ api, startedAt }) => api === wanted && startedAt >= since);
      observe(writes.at(-1) ?? `${wanted} has not answered`);
      return writes.find(isWanted);
    };
    return eventually(`every API of ${this.url} answers with ${what}`, () => {
      const [grpc, v2, gateway] = APIS.map(find);
      return Promise.resolve(grpc && v2 && gateway && { grpc, v2, gateway });
    });
  }

  async #keepWriting(api: Api): Promise<void> {
    while (this.#isRunning) {
      const key = `${new URL(this.url).hostname}-${api}-${++this.#count}`;
      const startedAt = performance.now();
      const error = await this.#write(api, key).then(() => undefined, String);
      this.#writes.push({ api, key, startedAt, endedAt: performance.now(), error });
      await pause(PAUSE_MS[api]);
    }
  }

  async #write(api: Api, key: string): Promise<void> {
    if (api === "grpc") {
      const tls = this.#tls;
      const flags = tls === undefined ? [] : ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key];
      await this.#lab.ok(this.#etcd.etcdctl, [`--endpoints=${this.url}`, ...flags, "put", key, "written"]);
      return;
    }
    const { status, body } = await (api === "v2"
      ? this.request(`/v2/keys/${key}`, "PUT", "value=written")
      : this.request("/v3/kv/put", "POST", JSON.stringify({ key: btoa(key) })));
    if (status !== 200 && status !== 201) throw new Error(`${status} ${body}`);
  }
}
