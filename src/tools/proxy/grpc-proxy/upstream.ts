/**
 * The cluster behind a gRPC proxy: calls go to its endpoints in turn, those left out for which there is no connection. A
 * call that has not been sent is tried elsewhere, and so is one that changes nothing. Source: etcd `client/v3/client.go`,
 * `client/v3/retry_interceptor.go`, `client/v3/retry.go`.
 */
import { setTimeout as pause } from "node:timers/promises";
import {
  type CallOptions,
  type Client,
  type ClientDuplexStream,
  connectivityState,
  Metadata,
  type ServiceError,
} from "@grpc/grpc-js";
import { openChannel } from "../../../wire/grpc/client-channel.ts";
import type { Call } from "../../../wire/grpc/service.ts";
import type { ClientTls } from "../../../wire/pki/tls.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";

/** What is passed on of a client's call. */
export type Passed = Pick<Call, "deadline" | "isCanceled" | "metadata" | "onCancel">;

export type UpstreamStream = ClientDuplexStream<Uint8Array, Uint8Array>;

export interface UpstreamOptions {
  readonly endpoints: readonly string[];
  /** Of endpoints with https, and of those without a scheme if `isSecure`. */
  readonly tls: ClientTls;
  readonly isSecure: boolean;
  readonly sendBytesMax: number;
  readonly receiveBytesMax: number;
  /** 0: connections are not tried. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly permitWithoutStream: boolean;
  /** Connects directly even if the environment names an HTTP proxy. */
  readonly ignoresHttpProxy?: boolean;
}

interface Endpoint {
  readonly url: string;
  readonly client: Client;
}

/** As etcd's client. */
const TRIES_MAX = 100;
const PAUSE_MS = 25;
const RECONNECT_MS = { "grpc.initial_reconnect_backoff_ms": 100, "grpc.max_reconnect_backoff_ms": 3000 };
/** Of the client's headers, those that mean something to a member. */
const PASSED_ON = ["token", "authorization", "hasleader", "client-api-version"] as const;
/** In grpc-js' words: nothing has been sent. */
const NOT_SENT = /^(?:No connection established|Name resolution failed)/;

export class Upstream {
  readonly #options: UpstreamOptions;
  #endpoints: readonly Endpoint[];
  #turn = 0;

  constructor(options: UpstreamOptions) {
    this.#options = options;
    this.#endpoints = options.endpoints.map((url) => open(url, options));
  }

  /** URLs, as they were given. */
  get endpoints(): readonly string[] {
    return this.#endpoints.map(({ url }) => url);
  }

  /** Those that stay keep their connections. */
  setEndpoints(urls: readonly string[]): void {
    const before = new Map(this.#endpoints.map((endpoint) => [endpoint.url, endpoint]));
    this.#endpoints = [...new Set(urls)].map((url) => before.get(url) ?? open(url, this.#options));
    for (const endpoint of before.values()) if (!this.#endpoints.includes(endpoint)) endpoint.client.close();
  }

  /**
   * @param path `/etcdserverpb.KV/Range`
   * @param isRepeatable It changes nothing: it may be asked twice.
   * @throws RpcError with the member's code and text, or as etcd's client where none can be asked.
   */
  async unary(path: string, request: Uint8Array, call: Passed, isRepeatable: boolean): Promise<Uint8Array> {
    const { sendBytesMax } = this.#options;
    if (request.length > sendBytesMax) {
      throw new RpcError(
        Code.resourceExhausted,
        `trying to send message larger than max (${request.length} vs. ${sendBytesMax})`,
      );
    }
    for (let tries = 1; ; tries++) {
      try {
        return await this.#ask(path, request, call);
      } catch (error) {
        const failure = rpcErrorOf(error);
        const isWorthATry =
          failure.code === Code.unavailable && (isRepeatable || NOT_SENT.test(failure.message));
        if (!isWorthATry || call.isCanceled || tries >= TRIES_MAX) throw failure;
      }
      if (tries % this.#endpoints.length === 0) await pause(PAUSE_MS);
    }
  }

  /** A stream of the caller's, cancelled with its call. What fails is its `error`: see `rpcErrorOf`. */
  stream(path: string, call: Passed): UpstreamStream {
    const { client } = this.#pick();
    const stream = client.makeBidiStreamRequest(path, toBuffer, same, metadataOf(call), optionsOf(call));
    call.onCancel(() => stream.cancel());
    return stream;
  }

  close(): void {
    for (const { client } of this.#endpoints) client.close();
  }

  #ask(path: string, request: Uint8Array, call: Passed): Promise<Uint8Array> {
    const { client } = this.#pick();
    return new Promise((resolve, reject) => {
      const asked = client.makeUnaryRequest(
        path,
        toBuffer,
        same,
        request,
        metadataOf(call),
        optionsOf(call),
        (error, response) => {
          if (error !== null) reject(error);
          else resolve(response ?? new Uint8Array());
        },
      );
      call.onCancel(() => asked.cancel());
    });
  }

  #pick(): Endpoint {
    const { length } = this.#endpoints;
    const turn = this.#turn++;
    const inTurn = this.#endpoints.map((_endpoint, at) => this.#endpoints[(turn + at) % length]);
    const found =
      inTurn.find((endpoint) => endpoint !== undefined && !hasFailed(endpoint)) ??
      this.#endpoints[turn % length];
    if (found === undefined) throw new RpcError(Code.unavailable, "etcdclient: no available endpoints");
    return found;
  }
}

function hasFailed({ client }: Endpoint): boolean {
  return client.getChannel().getConnectivityState(true) === connectivityState.TRANSIENT_FAILURE;
}

/** @param error Of a call or a stream of grpc-js. */
export function rpcErrorOf(error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  const { code, details, message } = error as Partial<ServiceError>;
  const known = Object.values(Code).find((each) => each === Number(code)) ?? Code.unknown;
  return new RpcError(known, details || message || String(error), { cause: error });
}

/** A call of the proxy's own. @param timeoutMs Undefined: as long as it takes. */
export function ownCall(
  timeoutMs: number | undefined,
  metadata: Readonly<Record<string, string>> = {},
): Passed {
  return {
    deadline: timeoutMs === undefined ? undefined : performance.now() + timeoutMs,
    isCanceled: false,
    metadata: (name) => metadata[name],
    onCancel: () => undefined,
  };
}

/** Of who asks, if there is one. */
export function tokenOf(call: Pick<Passed, "metadata">): string | undefined {
  return call.metadata("token") ?? call.metadata("authorization");
}

function metadataOf(call: Passed): Metadata {
  const metadata = new Metadata();
  for (const name of PASSED_ON) {
    const value = call.metadata(name);
    if (value !== undefined) metadata.set(name, value);
  }
  return metadata;
}

function optionsOf({ deadline }: Passed): CallOptions {
  return deadline === undefined ? {} : { deadline: Date.now() + deadline - performance.now() };
}

function open(url: string, options: UpstreamOptions): Endpoint {
  const client = openChannel(url, {
    isSecure: options.isSecure,
    tls: () => options.tls,
    keepaliveMs: options.keepaliveMs,
    keepaliveTimeoutMs: options.keepaliveTimeoutMs,
    more: {
      ...RECONNECT_MS,
      ...(options.ignoresHttpProxy === true && { "grpc.enable_http_proxy": 0 }),
      "grpc.max_receive_message_length": options.receiveBytesMax,
      "grpc.max_send_message_length": -1,
      ...(options.keepaliveMs > 0 && {
        "grpc.keepalive_permit_without_calls": options.permitWithoutStream ? 1 : 0,
      }),
    },
  });
  return { url, client };
}

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function same(bytes: Buffer): Uint8Array {
  return bytes;
}
