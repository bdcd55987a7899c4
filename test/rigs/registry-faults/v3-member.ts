/**
 * etcd 3.6's discovery client, call by call. It retries every error, and never rereads the list once it watches, so a
 * lost event leaves it waiting. Source: etcd `server/etcdserver/api/v3discovery/discovery.go@release-3.6`.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { Client, credentials, type ServiceError, status } from "@grpc/grpc-js";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { FRONT_ENDS } from "#test/release/deploy/balancers.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { computeEtcdMemberId } from "#test/unit/discovery/http/etcd-client.ts";
import { type Entry, type MemberHistory, type Outcome, parsePeerUrl, parseToken } from "./history.ts";

const REQUEST_TIMEOUT_MS = 5000;
const BACKOFF_EXPONENT_MAX = 8;
const REWATCH_MS = 100;
const TLS = credentials.createSsl();
const CHANNEL = {
  // Each member has its own connections.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_http_proxy": 0,
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 6000,
  "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
};

interface List {
  readonly size: number;
  readonly index: number;
  readonly urls: readonly string[];
}

const decodeValue = ({ value }: KeyValue): string => Buffer.from(value).toString();
const toEntry = (kv: KeyValue): Entry => ({
  url: parsePeerUrl(decodeValue(kv)),
  index: toNumber(kv.createRevision),
});

class FatalError extends Error {}

export class V3Member {
  readonly #client: Client;
  readonly #token: string;
  readonly #history: MemberHistory;

  /** @param isDirect Whether to call the front ends in turn, instead of the balancer in the URL. */
  constructor(discoveryUrl: string, history: MemberHistory, isDirect: boolean) {
    this.#token = parseToken(discoveryUrl);
    this.#history = history;
    this.#client = isDirect
      ? new Client(
          `ipv4:${FRONT_ENDS.map((address) => `${address}:8087`).join(",")}`,
          credentials.createInsecure(),
          CHANNEL,
        )
      : new Client(`ipv4:${new URL(discoveryUrl).hostname}:443`, TLS, {
          ...CHANNEL,
          "grpc.ssl_target_name_override": "discovery.example.com",
        });
  }

  async discover(name: string): Promise<Outcome> {
    const isFull = ({ size, urls }: List): boolean =>
      urls.length >= size && !urls.slice(0, size).includes(this.#history.url);
    try {
      if (isFull(await retry(this.#history, () => this.#list()))) return { type: "full" };
      await retry(this.#history, () => this.#register(name));
      const list = await retry(this.#history, () => this.#list());
      return isFull(list) ? { type: "full" } : { type: "joined", urls: await this.#wait(list) };
    } catch (error) {
      return { type: "failed", at: performance.now(), message: String(error) };
    } finally {
      this.#client.close();
    }
  }

  async #list(): Promise<List> {
    const [size] = (await this.#range({ key: this.#key("_config/size") })).kvs;
    if (size === undefined) throw new FatalError("discovery: size key not found");
    const sentAt = performance.now();
    const { header, kvs } = await this.#range(this.#members());
    const entries = kvs.map(toEntry).toSorted((a, b) => a.index - b.index);
    const index = toNumber(header?.revision ?? 0n);
    this.#history.listings.push({ sentAt, index, entries });
    return { size: Number(decodeValue(size)), index, urls: entries.map(({ url }) => url) };
  }

  async #register(name: string): Promise<void> {
    const { url } = this.#history;
    const key = this.#key(`members/${computeEtcdMemberId([url], this.#token)}`);
    const request = { key, value: Buffer.from(`${name}=${url}`) };
    await this.#call("Put", encodeMessage(rpc.PutRequestSchema, request), (bytes) =>
      decodeMessage(rpc.PutResponseSchema, bytes),
    );
    this.#history.acknowledged = { at: performance.now() };
  }

  async #wait({ size, index, urls }: List): Promise<string[]> {
    const known = new Set(urls);
    let startRevision = BigInt(index + 1);
    while (known.size < size) {
      const stream = this.#client.makeBidiStreamRequest("/etcdserverpb.Watch/Watch", toBuffer, (bytes) =>
        decodeMessage(rpc.WatchResponseSchema, bytes),
      );
      const value = { ...this.#members(), startRevision };
      stream.write(encodeMessage(rpc.WatchRequestSchema, { requestUnion: { case: "createRequest", value } }));
      stream.on("data", ({ events, canceled }: rpc.WatchResponse) => {
        for (const kv of events.map((event) => event.kv as KeyValue)) {
          known.add(toEntry(kv).url);
          startRevision = kv.modRevision + 1n;
        }
        if (canceled || known.size >= size) stream.cancel();
      });
      await new Promise((resolve) => void stream.on("error", resolve).on("status", resolve));
      await pause(REWATCH_MS);
    }
    return [...known].slice(0, size);
  }

  #key(name: string): Buffer {
    return Buffer.from(`/_etcd/registry/${this.#token}/${name}`);
  }

  #members(): { key: Buffer; rangeEnd: Buffer } {
    return { key: this.#key("members"), rangeEnd: this.#key("membert") };
  }

  #range(fields: MessageInitShape<typeof rpc.RangeRequestSchema>): Promise<rpc.RangeResponse> {
    return this.#call("Range", encodeMessage(rpc.RangeRequestSchema, fields), (bytes) =>
      decodeMessage(rpc.RangeResponseSchema, bytes),
    );
  }

  #call<T>(method: string, request: Uint8Array, decode: (bytes: Buffer) => T): Promise<T> {
    const options = { deadline: Date.now() + REQUEST_TIMEOUT_MS };
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        `/etcdserverpb.KV/${method}`,
        toBuffer,
        decode,
        request,
        options,
        (error, response) => (error === null ? resolve(response as T) : reject(error)),
      );
    });
  }
}

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes);
}

async function retry<T>(history: MemberHistory, step: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await step();
    } catch (error) {
      // etcd would also retry a rejected registration, but that never succeeds.
      if (error instanceof FatalError || (error as ServiceError).code === status.ALREADY_EXISTS) throw error;
      history.outcome = { type: "waiting", lastError: String(error) };
      await pause(1000 * 2 ** Math.min(failures, BACKOFF_EXPONENT_MAX));
    }
  }
}
