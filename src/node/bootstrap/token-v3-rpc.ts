/**
 * The calls of the v3 discovery protocol, on etcd's gRPC API: of `quorate serve`, or of any etcd cluster. Source: etcd
 * `client/v3/client.go`, `client/v3/credentials/credentials.go`, `server/etcdserver/api/v3discovery/discovery.go@release-3.6`.
 */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import {
  type CallOptions,
  Client,
  type ClientOptions,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { EnvironmentError, messageOf, RefusedError } from "../../lib/errors.ts";
import { withoutZone } from "../../lib/ipv6-zone.ts";
import { utf8Decode, utf8Encode } from "../../lib/utf8.ts";
import { channelTarget } from "../../wire/grpc/channel-target.ts";
import { ETCD_VERSION } from "../../wire/proto/etcd-version.ts";
import { EventType, type KeyValue } from "../../wire/proto/gen/kv.ts";
import {
  decodeAuthenticateResponse,
  decodePutResponse,
  decodeRangeResponse,
  decodeWatchResponse,
  encodeAuthenticateRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeWatchRequest,
  newAuthenticateRequest,
  newPutRequest,
  newRangeRequest,
  newWatchCreateRequest,
  newWatchRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../wire/proto/gen/rpc.ts";
import type { Encoded } from "../../wire/proto/wire.ts";
import type { DiscoveryV3Config } from "../config/discovery-v3.ts";

export interface RegistryPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

export interface RegistryEvent extends RegistryPair {
  readonly type: "put" | "delete";
}

/** A call that failed; every kind of failure is worth another try, unless the caller knows better. */
export class RpcFailure extends Error {
  readonly code: number;

  constructor(code: number, details: string) {
    super(details);
    this.name = "RpcFailure";
    this.code = code;
  }
}

export interface DiscoveryRpc {
  /** @throws RpcFailure */
  range(
    key: string,
    rangeEnd?: string,
  ): Promise<{ readonly revision: number; readonly pairs: readonly RegistryPair[] }>;
  /** @throws RpcFailure; it may have been stored all the same. */
  put(key: string, value: string): Promise<void>;
  /** Ends by RpcFailure, or when `signal` is aborted. */
  watch(
    key: string,
    rangeEnd: string,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncIterable<readonly RegistryEvent[]>;
  close(): void;
}

/** grpc-go's least. */
const KEEPALIVE_LEAST_MS = 10_000;
const AUTH_NOT_ENABLED = "etcdserver: authentication is not enabled";
/** Codes of a call that nobody has answered. */
const NOT_ASKED: readonly number[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED];
const INVALID_TOKEN = "etcdserver: invalid auth token";

/**
 * Logs in where there is a user.
 * @throws RefusedError discovery_auth, in the service's words; EnvironmentError file_unreadable, discovery_unreachable.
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
  readonly #clients: readonly Client[];
  /** Counts on when nobody has answered, so that the next try is another endpoint's. */
  #current = 0;
  #token = "";

  constructor(config: DiscoveryV3Config) {
    this.#config = config;
    this.#clients = config.endpoints.map((endpoint) => clientOf(endpoint, config));
  }

  async authenticate(): Promise<void> {
    const { user, password, dialTimeoutMs } = this.#config;
    if (user === "") return;
    try {
      const { token } = await this.#unary(
        "/etcdserverpb.Auth/Authenticate",
        encodeAuthenticateRequest(newAuthenticateRequest({ name: user, password })),
        decodeAuthenticateResponse,
        dialTimeoutMs,
      );
      this.#token = token;
    } catch (error) {
      if (!(error instanceof RpcFailure)) throw error;
      if (error.message === AUTH_NOT_ENABLED) return;
      if (NOT_ASKED.includes(error.code)) {
        throw new EnvironmentError(
          "discovery_unreachable",
          `cannot log in at the discovery service ${this.#config.endpoints.join(",")}: ${error.message}`,
          { cause: error },
        );
      }
      throw new RefusedError(
        "discovery_auth",
        `${error.message} (--discovery-user ${user}, --discovery-password)`,
        { cause: error },
      );
    }
  }

  async range(key: string, rangeEnd = ""): ReturnType<DiscoveryRpc["range"]> {
    const request = newRangeRequest({ key: utf8Encode(key), rangeEnd: utf8Encode(rangeEnd) });
    const { header, kvs } = await this.#authenticated(
      "/etcdserverpb.KV/Range",
      encodeRangeRequest(request),
      decodeRangeResponse,
    );
    return { revision: header?.revision ?? 0, pairs: kvs.map(pairOf) };
  }

  async put(key: string, value: string): Promise<void> {
    const request = newPutRequest({ key: utf8Encode(key), value: utf8Encode(value) });
    await this.#authenticated("/etcdserverpb.KV/Put", encodePutRequest(request), decodePutResponse);
  }

  async *watch(
    key: string,
    rangeEnd: string,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly RegistryEvent[], void, void> {
    const stream = this.#client().makeBidiStreamRequest<WatchRequest, WatchResponse>(
      "/etcdserverpb.Watch/Watch",
      (request) => Buffer.from(encodeWatchRequest(request)),
      decodeWatchResponse,
      this.#metadata(),
    );
    const cancel = (): void => stream.cancel();
    signal.addEventListener("abort", cancel);
    try {
      const create = { key: utf8Encode(key), rangeEnd: utf8Encode(rangeEnd), startRevision };
      stream.write(newWatchRequest({ createRequest: newWatchCreateRequest(create) }));
      for await (const message of stream as AsyncIterable<WatchResponse>) {
        const { canceled, cancelReason, compactRevision, events } = message;
        if (canceled) {
          const why = compactRevision > 0 ? `history is compacted up to ${compactRevision}` : cancelReason;
          throw new RpcFailure(status.CANCELLED, `the watch was cancelled: ${why}`);
        }
        yield events.map(({ type, kv }) => ({
          ...(kv === undefined ? NO_PAIR : pairOf(kv)),
          type: type === EventType.delete ? "delete" : "put",
        }));
      }
      throw new RpcFailure(status.UNAVAILABLE, "the watch has ended");
    } catch (error) {
      this.#current++;
      throw failureOf(error);
    } finally {
      signal.removeEventListener("abort", cancel);
      // What is cancelled while nobody listens is nobody's failure.
      stream.on("error", () => {});
      stream.cancel();
    }
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #authenticated<T>(path: string, request: Uint8Array, decode: (bytes: Buffer) => T): Promise<T> {
    const { requestTimeoutMs } = this.#config;
    try {
      return await this.#unary(path, request, decode, requestTimeoutMs);
    } catch (error) {
      // The token has expired, or the service was started anew.
      if (!(error instanceof RpcFailure) || error.message !== INVALID_TOKEN) throw error;
      await this.authenticate();
      return this.#unary(path, request, decode, requestTimeoutMs);
    }
  }

  /** Asks the endpoints in turn, until one answers. */
  async #unary<T>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Buffer) => T,
    timeoutMs: number,
  ): Promise<T> {
    for (let left = this.#clients.length - 1; ; left--) {
      try {
        return await this.#ask(path, request, decode, timeoutMs);
      } catch (error) {
        if (!(error instanceof RpcFailure && NOT_ASKED.includes(error.code))) throw error;
        this.#current++;
        if (left <= 0) throw error;
      }
    }
  }

  #ask<T>(path: string, request: Uint8Array, decode: (bytes: Buffer) => T, timeoutMs: number): Promise<T> {
    const options: CallOptions = { deadline: Date.now() + timeoutMs };
    return new Promise((resolve, reject) => {
      this.#client().makeUnaryRequest(
        path,
        (bytes: Uint8Array) => Buffer.from(bytes),
        decode,
        request,
        this.#metadata(),
        options,
        (error, response) => {
          if (error !== null) reject(failureOf(error));
          else if (response === undefined) reject(new RpcFailure(status.INTERNAL, "an empty answer"));
          else resolve(response);
        },
      );
    });
  }

  #client(): Client {
    const client = this.#clients[this.#current % this.#clients.length];
    if (client === undefined) throw new RpcFailure(status.UNAVAILABLE, "no endpoints");
    return client;
  }

  #metadata(): Metadata {
    const metadata = new Metadata();
    metadata.set("client-api-version", ETCD_VERSION);
    if (this.#token !== "") metadata.set("token", this.#token);
    return metadata;
  }
}

const NO_PAIR: RegistryPair = { key: "", value: "", createRevision: 0 };

/** etcd trims what it reads. */
function pairOf(kv: KeyValue | Encoded): RegistryPair {
  if ("encoded" in kv) return NO_PAIR;
  const { key, value, createRevision } = kv;
  return { key: utf8Decode(key).trim(), value: utf8Decode(value).trim(), createRevision };
}

function failureOf(error: unknown): RpcFailure {
  if (error instanceof RpcFailure) return error;
  const { code, details, message } = error as ServiceError;
  // Of a connection that failed, the library tells more than its cause.
  const [, cause = details || message] =
    /Last error: (?:Error: )?(.*?)\. Resolution note/s.exec(details) ?? [];
  return new RpcFailure(code, cause);
}

function clientOf(endpoint: string, config: DiscoveryV3Config): Client {
  const [, scheme = "", rest = endpoint] = /^([a-z]+):\/\/(.*)$/s.exec(endpoint.trim()) ?? [];
  const isUnix = scheme === "unix" || scheme === "unixs";
  const isSecure = scheme === "https" || scheme === "unixs" || (scheme === "" && config.useTls);
  const target = isUnix ? `unix:${rest}` : rest.replace(/\/+$/, "");
  const address = isUnix
    ? ""
    : withoutZone(target)
        .replace(/:\d+$/, "")
        .replace(/^\[(.*)\]$/, "$1");
  const isAddress = config.serverName === "" && isIP(address) !== 0;
  // An address is no name to ask for, and node refuses to: some name is asked for, and the address is looked for in the
  // certificate that comes.
  const serverName = isAddress ? "localhost" : config.serverName;
  const read = (file: string): Buffer | null => (file === "" ? null : readPem(file));
  const options: ClientOptions = {
    // grpc-js falls back to http_proxy, which etcd ignores for gRPC.
    "grpc.enable_http_proxy": process.env["https_proxy"] ? 1 : 0,
    "grpc.keepalive_time_ms": Math.max(KEEPALIVE_LEAST_MS, config.keepaliveTimeMs),
    "grpc.keepalive_timeout_ms": config.keepaliveTimeoutMs,
    ...(serverName === "" ? {} : { "grpc.ssl_target_name_override": serverName }),
  };
  const channel = isSecure
    ? credentials.createSsl(read(config.caFile), read(config.keyFile), read(config.certFile), {
        rejectUnauthorized: !config.insecureSkipTlsVerify,
        ...(isAddress
          ? {
              checkServerIdentity: (_name: string, shown: PeerCertificate) =>
                checkServerIdentity(address, shown),
            }
          : {}),
      })
    : credentials.createInsecure();
  return new Client(channelTarget(target), channel, options);
}

function readPem(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const why = messageOf(error);
    throw new EnvironmentError(
      "file_unreadable",
      `cannot read ${file}: ${why} (--discovery-cert, -key, -cacert)`,
      {
        cause: error,
      },
    );
  }
}
