/** A client for programs that must keep working while members of an etcd cluster fail. */
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { requestMember } from "#net/client/http-client.ts";
import type { RpcError } from "../proto/rpc-error.ts";
import type { RpcMethod } from "../proto/rpc-method.ts";
import { createUnavailableError, toEtcdError } from "./etcd-error.ts";
import { Failover, type FailoverOptions } from "./failover.ts";
import type { MemberConnection } from "./member-connection.ts";
import { retryCall } from "./retry-call.ts";

const RETRY_MS = 50;
/** How long a stream waits for a member. */
const STREAM_OPEN_MS = 3000;
/** A larger message ends its stream. etcd sends a watch that is behind up to 1,000 revisions at once, whatever their size. */
const STREAMED_BYTES_MAX = 16 * 1024 * 1024;
/** Fails an attempt while there is no member. Thousands of calls may be waiting, so only their last attempt is explained. */
const NO_MEMBER = createUnavailableError("no member is in use");

export class EtcdClient {
  readonly #failover: Failover;
  readonly #tls: FailoverOptions["tls"];

  /** Starts connecting. */
  constructor(options: FailoverOptions) {
    this.#failover = new Failover(options);
    this.#tls = options.tls;
  }

  /** The URL of the member in use. */
  get endpoint(): string | undefined {
    return this.#failover.current?.endpoint;
  }

  /** Makes any unary call, and retries until the deadline while that is safe. @throws EtcdError */
  call<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    options: { readonly timeoutMs: number },
  ): Promise<MessageShape<O>> {
    const deadline = performance.now() + options.timeoutMs;
    return this.#retry(deadline, (member) => member.call(method, request, deadline));
  }

  /** Sends one request and yields the responses until `signal` aborts. @throws EtcdError, also after a failover. */
  async *stream<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    signal: AbortSignal,
  ): AsyncGenerator<MessageShape<O>, void, void> {
    let member: MemberConnection | undefined;
    try {
      // Probe the member first. That renews an expired auth token, which a stream cannot do by itself.
      const probe = (each: MemberConnection): Promise<MemberConnection> =>
        this.#failover.probe(each).then(() => each);
      member = await this.#retry(performance.now() + STREAM_OPEN_MS, probe, signal);
      const stream = await member.stream(method, signal, STREAMED_BYTES_MAX);
      stream.write(request);
      yield* stream;
    } catch (error) {
      if (!signal.aborted) throw member?.explain(error, true) ?? error;
    }
  }

  /** Reads `/metrics` of the member in use. @throws EnvironmentError peer_unreachable */
  async fetchMetrics(timeoutMs: number): Promise<string> {
    const url = this.endpoint ?? "";
    const target = parseDialTarget(url);
    const source = this.#tls;
    const tls = source && target && (() => source.options(target));
    return (await requestMember(url, { method: "GET", path: "/metrics" }, { tls, timeoutMs })).body;
  }

  /** Closes the connections, which fails all pending calls. */
  close(): void {
    this.#failover.close();
  }

  async #retry<T>(
    deadline: number,
    attempt: (member: MemberConnection) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const failover = this.#failover;
    const callMember = (): Promise<T> =>
      failover.current === undefined ? Promise.reject(NO_MEMBER) : attempt(failover.current);
    const isAllowed = (error: RpcError): boolean =>
      !failover.isClosed && toEtcdError(error, false).outcome === "unavailable";
    try {
      return await retryCall(callMember, { repeat: { isAllowed, pauseMs: RETRY_MS, deadline, signal } });
    } catch (error) {
      throw error === NO_MEMBER ? failover.failure : toEtcdError(error, false);
    }
  }
}
