/**
 * The calls of the v3 discovery protocol, which work against `quorate serve` or any etcd cluster. Source: etcd
 * `client/v3/client.go`, `client/v3/credentials/credentials.go`, `server/etcdserver/api/v3discovery/discovery.go@release-3.6`.
 */

import { createSecureContext } from "node:tls";
import { SERVICE_ID } from "#discovery-api/messages/protocol.ts";
import { KEEPALIVE_MS_MIN } from "#etcd-api/client/grpc-channel.ts";
import { type GrpcCallOptions, GrpcClient, type GrpcClientOptions } from "#etcd-api/client/grpc-client.ts";
import { retryCall } from "#etcd-api/client/retry-call.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { ETCD_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { Event_EventType, type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { KV, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { parseGrpcTarget } from "#net/client/dial-target.ts";
import { readPemFile } from "#net/pki/pem-file.ts";
import { chooseTrust } from "#net/pki/trust.ts";
import type { DiscoveryV3Config } from "./config.ts";

export interface RegistryPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

export interface RegistryEvent extends RegistryPair {
  readonly type: "put" | "delete";
}

export interface DiscoveryRpc {
  /** Reads a key or a range of keys. @throws RpcError */
  range(
    key: string,
    rangeEnd?: string,
  ): Promise<{
    readonly revision: number;
    readonly pairs: readonly RegistryPair[];
    readonly isQuorate?: boolean;
  }>;
  /** Stores a value. @throws RpcError, after which the value may still have been stored. */
  put(key: string, value: string): Promise<void>;
  /** Watches a range. It always ends by throwing RpcError, even when `signal` aborts. */
  watch(
    key: string,
    rangeEnd: string,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncIterable<readonly RegistryEvent[]>;
  close(): void;
}

/** After these codes, a call moves on to the next endpoint. */
const UNANSWERED: readonly Code[] = [Code.unavailable, Code.deadlineExceeded];
/** gRPC's default. A larger response fails the call. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const METADATA = { "client-api-version": ETCD_VERSION };

/**
 * Creates the client, and logs in if a user is configured.
 * @throws RefusedError discovery_auth with the service's message; EnvironmentError file_unreadable, discovery_unreachable.
 */
export async function openDiscoveryRpc(config: DiscoveryV3Config): Promise<DiscoveryRpc> {
  const rpc = new GrpcDiscovery(config);
  try {
    await rpc.authenticate();
  } catch (error) {
    rpc.close();
    throw error;
  }
  return rpc;
}

class GrpcDiscovery implements DiscoveryRpc {
  readonly #config: DiscoveryV3Config;
  readonly #client: GrpcClient;
  /** The index of the endpoint in use. */
  #current = 0;

  constructor(config: DiscoveryV3Config) {
    const { endpoints, useTls, user, password } = config;
    this.#config = config;
    this.#client = new GrpcClient({
      endpoints,
      isSecure: useTls,
      tls: endpoints.some((endpoint) => parseGrpcTarget(endpoint, useTls).secure)
        ? readTls(config)
        : undefined,
      keepalive: {
        intervalMs: config.keepaliveTimeMs || KEEPALIVE_MS_MIN,
        timeoutMs: config.keepaliveTimeoutMs,
      },
      // The discovery protocol has its own backoff, and logs the cause of each failure.
      attemptsMax: 1,
      receiveBytesMax: RESPONSE_BYTES_MAX,
      user: user === "" ? undefined : { name: user, password },
    });
  }

  async authenticate(): Promise<void> {
    const { endpoints, dialTimeoutMs } = this.#config;
    try {
      await this.#withFailover((options) => this.#client.logIn(options), dialTimeoutMs);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (!UNANSWERED.includes(error.code)) throw this.#createLoginError(error);
      const message = `cannot log in to the discovery service ${endpoints.join(",")}: ${error.message}`;
      throw new EnvironmentError("discovery_unreachable", message, { cause: error });
    }
  }

  async range(key: string, rangeEnd = ""): ReturnType<DiscoveryRpc["range"]> {
    const request = { key: utf8Encode(key), rangeEnd: utf8Encode(rangeEnd) };
    const { header, kvs } = await this.#withFailover((options) =>
      this.#client.call(KV.method.range, request, options),
    );
    return {
      revision: toNumber(header?.revision ?? 0n),
      pairs: kvs.map(toRegistryPair),
      isQuorate: header?.clusterId === SERVICE_ID,
    };
  }

  async put(key: string, value: string): Promise<void> {
    const request = { key: utf8Encode(key), value: utf8Encode(value) };
    await this.#withFailover((options) => this.#client.call(KV.method.put, request, options));
  }

  async *watch(
    key: string,
    rangeEnd: string,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly RegistryEvent[], void, void> {
    try {
      const endpoint = this.#config.endpoints[this.#current];
      const stream = await this.#client.stream(Watch.method.watch, { endpoint, signal, metadata: METADATA });
      const value = {
        key: utf8Encode(key),
        rangeEnd: utf8Encode(rangeEnd),
        startRevision: BigInt(startRevision),
      };
      stream.write({ requestUnion: { case: "createRequest", value } });
      for await (const { canceled, cancelReason, compactRevision, events } of stream) {
        if (canceled) {
          const why = compactRevision > 0n ? `history is compacted up to ${compactRevision}` : cancelReason;
          throw new RpcError(Code.canceled, `the watch was cancelled: ${why}`);
        }
        yield events.map(({ type, kv }) => ({
          ...(kv === undefined ? NO_PAIR : toRegistryPair(kv)),
          type: type === Event_EventType.DELETE ? "delete" : "put",
        }));
      }
      throw new RpcError(Code.unavailable, "the watch has ended");
    } catch (error) {
      this.#switchEndpoint();
      throw error;
    }
  }

  close(): void {
    this.#client.close();
  }

  /** Tries each endpoint once, with the full timeout. Even the put is safe to repeat, because its value is the same. */
  async #withFailover<T>(
    call: (options: GrpcCallOptions) => Promise<T>,
    timeoutMs = this.#config.requestTimeoutMs,
  ): Promise<T> {
    const { endpoints } = this.#config;
    const attempt = (): Promise<T> =>
      call({ endpoint: endpoints[this.#current], timeoutMs, metadata: METADATA });
    const failOver = ({ code }: RpcError, attempts: number): boolean => {
      if (!UNANSWERED.includes(code)) return false;
      this.#switchEndpoint();
      return attempts < endpoints.length;
    };
    try {
      return await retryCall(attempt, { failOver });
    } catch (error) {
      const isWrongPassword = error instanceof RpcError && error.message === RPC_ERRORS.authFailed.message;
      throw isWrongPassword ? this.#createLoginError(error) : error;
    }
  }

  #switchEndpoint(): void {
    this.#current = (this.#current + 1) % this.#config.endpoints.length;
  }

  #createLoginError(cause: RpcError): RefusedError {
    const message = `${cause.message} (--discovery-user ${this.#config.user}, --discovery-password)`;
    return new RefusedError("discovery_auth", message, { cause });
  }
}

const NO_PAIR: RegistryPair = { key: "", value: "", createRevision: 0 };

/** Decodes a pair, and trims its key and value as etcd does. */
function toRegistryPair({ key, value, createRevision }: KeyValue): RegistryPair {
  return {
    key: utf8Decode(key).trim(),
    value: utf8Decode(value).trim(),
    createRevision: toNumber(createRevision),
  };
}

function readTls(config: DiscoveryV3Config): GrpcClientOptions["tls"] {
  const ca = readPemFile(config.caFile, "--discovery-cacert");
  const key = readPemFile(config.keyFile, "--discovery-key");
  const cert = readPemFile(config.certFile, "--discovery-cert");
  const secureContext = createSecureContext({ ...chooseTrust(ca), key, cert });
  return {
    options: ({ socketPath }) => ({
      secureContext,
      rejectUnauthorized: !config.insecureSkipTlsVerify,
      servername: config.serverName || (socketPath === undefined ? undefined : "localhost"),
    }),
  };
}
