/**
 * Each proxy of a cluster registers a key under `--resolver-prefix`, with a lease that it keeps alive. Source: etcd
 * `server/proxy/grpcproxy/register.go`, `cluster.go`, `client/v3/naming/endpoints/internal/update.go`.
 */

import { once } from "node:events";
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { GrpcProxyOptions } from "./flags.ts";

/** The value of a key: etcd's `Update`, in which `Op` 0 adds an endpoint. */
interface Registered {
  readonly Op: number;
  readonly Addr: string;
  /** A JSON document. */
  readonly Metadata: string;
}

const CALL = { timeoutMs: 5000 };
const REGISTER_RETRY_MS = 1000;

/** Registers the proxy, and registers it again whenever the lease is lost. */
export class ProxyRegistration {
  readonly #upstream: GrpcClient;
  readonly #options: GrpcProxyOptions;
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  readonly #done: Promise<void>;

  constructor(upstream: GrpcClient, options: GrpcProxyOptions, logger: Logger) {
    this.#upstream = upstream;
    this.#options = options;
    this.#logger = logger;
    this.#done = this.#run();
  }

  /** Removes the registration. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#done;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        await this.#register();
        if (signal.aborted) return;
        this.#logger.warn("session expired; possible network partition or server restart");
        this.#logger.warn("creating a new session to rejoin");
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (!signal.aborted) this.#logger.warn("failed to create a session", { error });
      }
      await sleep(REGISTER_RETRY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Returns when the lease is lost or the proxy stops. @throws RpcError */
  async #register(): Promise<void> {
    const upstream = this.#upstream;
    const { resolverPrefix, advertiseClientUrl: address, resolverTtlSeconds } = this.#options;
    const registered: Registered = { Op: 0, Addr: address, Metadata: JSON.stringify({ name: hostname() }) };
    const key = utf8Encode(`${resolverPrefix}/${address}`);
    const value = utf8Encode(JSON.stringify(registered));
    const { id, lost, release } = await holdLease(upstream, resolverTtlSeconds, CALL.timeoutMs);
    try {
      await upstream.call(rpc.KV.Put, rpc.newPutRequest({ key, value, lease: id }), CALL);
      this.#logger.info("registered session with lease", { addr: address, "lease-ttl": resolverTtlSeconds });
      const { signal } = this.#stopping;
      if (!lost.aborted) await once(lost, "abort", { signal }).catch(() => undefined);
    } finally {
      await release();
    }
  }
}

/** Returns the registered proxies as members. @throws RpcError */
export async function registeredProxies(
  upstream: GrpcClient,
  prefix: string,
): Promise<readonly rpc.Member[]> {
  const key = utf8Encode(prefix);
  const request = rpc.newRangeRequest({ key, rangeEnd: prefixEnd(key) });
  const { kvs } = await upstream.call(rpc.KV.Range, request, CALL);
  return kvs.flatMap((pair) => {
    if ("encoded" in pair) return [];
    const found = parseRegistered(utf8Decode(pair.value));
    return found === undefined ? [] : [found];
  });
}

function parseRegistered(text: string): rpc.Member | undefined {
  try {
    const { Addr: address, Metadata: metadata } = JSON.parse(text) as Partial<Registered>;
    if (typeof address !== "string") return undefined;
    const { name = "" } = JSON.parse(String(metadata)) as { name?: unknown };
    return rpc.newMember({ name: String(name), clientUrls: [address] });
  } catch {
    // Any client can write other values under the prefix.
    return undefined;
  }
}
