/**
 * The program's client for etcd's v3 API: endpoint selection, retries and authentication. docs/internals/libraries.md explains
 * why it does not use grpc-js. Source: etcd `client/v3/client.go`, `client/v3/retry_interceptor.go`.
 */

import { setMaxListeners } from "node:events";
import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { getErrorMessage } from "#lib/errors.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { encodeMessage } from "../proto/codec.ts";
import { Auth } from "../proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "../proto/rpc-error.ts";
import { getMethodPath, isRepeatable, type RpcMethod } from "../proto/rpc-method.ts";
import { GrpcChannel, type GrpcChannelOptions } from "./grpc-channel.ts";
import { CANCELED, DEADLINE_EXCEEDED, GrpcClientStream, UnprocessedError } from "./grpc-client-stream.ts";
import { retryCall } from "./retry-call.ts";

export interface GrpcClientOptions extends GrpcChannelOptions {
  readonly endpoints: readonly string[];
  /**
   * Limits the attempts of a unary call, and makes an attempt fail when no endpoint is reachable. By default a call waits
   * for an endpoint and is retried until its deadline.
   */
  readonly attemptsMax?: number;
  /** The limit for a unary request. The default is 2 MiB. */
  readonly sendBytesMax?: number;
  /** The limit for each response. The default is unlimited, as in etcd's client. */
  readonly receiveBytesMax?: number;
  readonly user?: { readonly name: string; readonly password: string } | undefined;
  /** An auth token that was issued elsewhere. */
  readonly token?: string | undefined;
}

export interface GrpcCallOptions {
  /** Covers connecting and all attempts. Undefined means no deadline. */
  readonly timeoutMs?: number | undefined;
  /** Sends the call only to this endpoint, which need not be one of the client's. */
  readonly endpoint?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Replaces the client's limit for each response. */
  readonly receiveBytesMax?: number | undefined;
  /** Undefined values are omitted. */
  readonly metadata?: Readonly<Record<string, string | undefined>> | undefined;
}

// Both values are the defaults of etcd's client.
const RETRY_MS = 25;
const SEND_BYTES_MAX = 2 * 1024 * 1024;
/** `grpc-timeout` has at most eight digits. A longer timeout is enforced only by the client. */
const TIMEOUT_MS_MAX = 99_999_999;

export class GrpcClient {
  readonly #options: GrpcClientOptions;
  readonly #closing = new AbortController();
  /** The channels of calls that name their endpoint. */
  readonly #pinned = new Map<string, GrpcChannel>();
  /** Callbacks of the calls that wait for a channel. */
  readonly #waiters = new Set<() => void>();
  readonly #channels: readonly GrpcChannel[];
  #token: string | undefined;

  /** Connects on the first call. */
  constructor(options: GrpcClientOptions) {
    this.#options = options;
    this.#token = options.token;
    setMaxListeners(0, this.#closing.signal);
    this.#channels = [...new Set(options.endpoints)].map((endpoint) => this.#createChannel(endpoint));
  }

  get endpoints(): readonly string[] {
    return this.#channels.map(({ endpoint }) => endpoint);
  }

  /** Gets a new token if the client has a user. Concurrent calls keep using the old token. @throws RpcError */
  async logIn(options: GrpcCallOptions): Promise<void> {
    const { user } = this.#options;
    if (user === undefined) return;
    try {
      this.#token = (await this.call(Auth.method.authenticate, user, options)).token;
    } catch (error) {
      // Like etcd's client, this one ignores credentials while authentication is off.
      if (!(error instanceof RpcError) || error.message !== RPC_ERRORS.authNotEnabled.message) throw error;
    }
  }

  /**
   * Makes a unary call. If it fails with Unavailable, it is retried, provided that the method is repeatable or that no
   * server has processed the request.
   * @throws RpcError
   */
  async call<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    options: GrpcCallOptions,
  ): Promise<MessageShape<O>> {
    const { user, attemptsMax = Number.POSITIVE_INFINITY, sendBytesMax = SEND_BYTES_MAX } = this.#options;
    const bytes = encodeMessage(method.input, request);
    if (bytes.length > sendBytesMax) {
      const message = `trying to send message larger than max (${bytes.length} vs. ${sendBytesMax})`;
      throw new RpcError(Code.resourceExhausted, message);
    }
    const deadline = computeDeadline(options);
    let channels = this.#selectChannels(options);
    let usedChannel: GrpcChannel | undefined;
    const attempt = async (): Promise<MessageShape<O>> => {
      usedChannel = undefined;
      const stream = await this.#open(method, options, deadline, channels);
      usedChannel = channels.find(({ isReady }) => isReady);
      return stream.exchange(bytes);
    };
    const logIn = (): Promise<void> => this.logIn({ ...options, timeoutMs: deadline - performance.now() });
    // A learner rejects the call before it has any effect, so another endpoint can take it.
    const failOver = ({ message }: RpcError): boolean => {
      if (message !== RPC_ERRORS.learnerUnsupported.message || !usedChannel || channels.length <= 1)
        return false;
      channels = channels.filter((channel) => channel !== usedChannel);
      usedChannel.disconnect();
      return true;
    };
    const isAllowed = (error: RpcError, attempts: number): boolean =>
      attempts < attemptsMax &&
      (error instanceof UnprocessedError || (error.code === Code.unavailable && isRepeatable(method)));
    return retryCall(attempt, {
      logIn: user === undefined || isLogin(method) ? undefined : logIn,
      failOver,
      repeat: { isAllowed, pauseMs: RETRY_MS, deadline },
    });
  }

  /** Opens a streaming call, which is never retried. @throws RpcError */
  async stream<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    options: GrpcCallOptions = {},
  ): Promise<GrpcClientStream<I, O>> {
    const deadline = computeDeadline(options);
    // Watches and keep-alives reopen long after the last login, so each gets a new token, as in etcd's client.
    if (method.methodKind === "bidi_streaming") await this.logIn({ ...options, metadata: undefined });
    return this.#open(method, options, deadline, this.#selectChannels(options));
  }

  /** Cancels all calls. */
  close(): void {
    this.#closing.abort();
    for (const channel of [...this.#channels, ...this.#pinned.values()]) channel.disconnect();
    this.#wakeWaiters();
  }

  async #open<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    {
      signal,
      metadata,
      receiveBytesMax = this.#options.receiveBytesMax ?? Number.POSITIVE_INFINITY,
    }: GrpcCallOptions,
    deadline: number,
    channels: readonly GrpcChannel[],
  ): Promise<GrpcClientStream<I, O>> {
    const closed = this.#closing.signal;
    for (;;) {
      const timeoutMs = Math.ceil(deadline - performance.now());
      if (closed.aborted || signal?.aborted) throw CANCELED;
      if (timeoutMs <= 0) throw DEADLINE_EXCEEDED;
      const channel = this.#pick(channels);
      if (channel === undefined) {
        await this.#waitForChange(timeoutMs, signal);
        continue;
      }
      try {
        const stream = channel.request(getMethodPath(method), {
          "grpc-timeout": timeoutMs <= TIMEOUT_MS_MAX ? `${timeoutMs}m` : undefined,
          token: isLogin(method) ? undefined : this.#token,
          ...metadata,
        });
        return new GrpcClientStream(method, stream, { timeoutMs, receiveBytesMax, signal, closed });
      } catch (error) {
        // Node rejects some header values, and the token comes from a server.
        throw new RpcError(Code.internal, getErrorMessage(error), { cause: error });
      }
    }
  }

  /**
   * Returns a ready channel and disconnects the others, so that the client stays with the first endpoint that connects.
   * If none is ready, it starts connecting all of them.
   * @returns undefined if the call has to wait.
   * @throws UnprocessedError
   */
  #pick(channels: readonly GrpcChannel[]): GrpcChannel | undefined {
    const { attemptsMax } = this.#options;
    const picked = channels.find(({ isReady }) => isReady);
    for (const channel of channels) {
      if (picked === undefined) channel.connect();
      else if (channel !== picked) channel.disconnect();
    }
    if (attemptsMax !== undefined && channels.every(({ failure }) => failure !== undefined))
      throw new UnprocessedError(channels[0]?.failure ?? "etcdclient: no available endpoints");
    return picked;
  }

  #selectChannels({ endpoint }: GrpcCallOptions): readonly GrpcChannel[] {
    if (endpoint === undefined) return this.#channels;
    const channel = this.#pinned.get(endpoint) ?? this.#createChannel(endpoint);
    this.#pinned.set(endpoint, channel);
    return [channel];
  }

  #createChannel(endpoint: string): GrpcChannel {
    return new GrpcChannel(endpoint, this.#options, this.#closing.signal, () => this.#wakeWaiters());
  }

  /** Resolves when a channel changes its state, the time is up, or the signal aborts. */
  #waitForChange(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", wake);
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, clampTimerMs(timeoutMs));
      signal?.addEventListener("abort", wake);
      this.#waiters.add(wake);
    });
  }

  #wakeWaiters(): void {
    for (const wake of this.#waiters) wake();
  }
}

function isLogin(method: DescMethod): boolean {
  return method === Auth.method.authenticate;
}

function computeDeadline({ timeoutMs = Number.POSITIVE_INFINITY }: GrpcCallOptions): number {
  return performance.now() + timeoutMs;
}
