/**
 * Each proxy of a cluster registers a key under `--resolver-prefix`, with a lease that it keeps alive. Source: etcd
 * `server/proxy/grpcproxy/register.go`, `cluster.go`, `client/v3/naming/endpoints/internal/update.go`.
 */

import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "../../../lib/logger.ts";
import { utf8Decode, utf8Encode } from "../../../lib/utf8.ts";
import type { GrpcClient } from "../../../wire/net/grpc-client.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { prefixEnd } from "../../../wire/proto/prefix-end.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import type { GrpcProxyOptions } from "./flags.ts";

/** The value of a key: etcd's `Update`, in which `Op` 0 adds an endpoint. */
interface Registered {
  readonly Op: number;
  readonly Addr: string;
  /** A JSON document. */
  readonly Metadata: string;
}

const CALL = { timeoutMs: 5000 };
/** A shutdown waits at most this long for the lease to be revoked. */
const REVOKE_MS = 2000;
const REGISTER_RETRY_MS = 1000;
const RENEW_RETRY_MS = 500;
const RENEWALS_PER_TTL = 3;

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
    const sentAt = performance.now();
    const { id, ttl } = await upstream.call(rpc.Lease.LeaseGrant, { id: 0n, ttl: resolverTtlSeconds }, CALL);
    try {
      await upstream.call(rpc.KV.Put, rpc.newPutRequest({ key, value, lease: id }), CALL);
      this.#logger.info("registered session with lease", { addr: address, "lease-ttl": resolverTtlSeconds });
      await this.#keepAlive(id, sentAt + ttl * 1000);
    } finally {
      // A lease that cannot be revoked expires.
      await upstream.call(rpc.Lease.LeaseRevoke, { id }, { timeoutMs: REVOKE_MS }).catch(() => undefined);
    }
  }

  /** @param grantedUntil The earliest expiry of the lease, on the clock of `performance.now()`. */
  async #keepAlive(id: bigint, grantedUntil: number): Promise<void> {
    const { signal } = this.#stopping;
    let expiresAt = grantedUntil;
    let hasFailed = false;
    for (let now = performance.now(); now < expiresAt && !signal.aborted; now = performance.now()) {
      const waitMs = hasFailed ? RENEW_RETRY_MS : (expiresAt - now) / RENEWALS_PER_TTL;
      await sleep(waitMs, undefined, { signal }).catch(() => undefined);
      const sentAt = performance.now();
      const ttl = await this.#renew(id, signal);
      hasFailed = ttl === undefined;
      if (ttl !== undefined) expiresAt = sentAt + ttl * 1000;
    }
  }

  /**
   * Each renewal has its own stream, so that a member that hangs delays only one of them.
   * @returns the new TTL in seconds, 0 or less if the lease is gone, or undefined if the call failed.
   */
  async #renew(id: bigint, signal: AbortSignal): Promise<number | undefined> {
    let ttl: number | undefined;
    try {
      const stream = await this.#upstream.stream(rpc.Lease.LeaseKeepAlive, { ...CALL, signal });
      stream.write({ id });
      for await (const response of stream) {
        ttl = response.ttl;
        stream.end();
      }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
    return ttl;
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
