/** A call that came as JSON, or by a page, as handlers see it: the same for one answer and for a stream of them. */

import { timerMs } from "../../../../lib/timer-ms.ts";
import type { MethodMetrics } from "../../../../wire/grpc/metrics.ts";
import type { Call } from "../../../../wire/grpc/service.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../../wire/proto/rpc-error.ts";
import type { CallPlaces } from "./call-places.ts";
import type { Metadata } from "./gateway-metadata.ts";

const CANCELED = new RpcError(Code.canceled, "context canceled");

export interface GatewayCallOptions {
  /** Of the method: `/etcdserverpb.KV/Range`. */
  readonly path: string;
  readonly metadata: Metadata;
  /** With its port. */
  readonly remoteAddress: string;
  /** As in `Call`. None for JSON: etcd's gateway calls under its own certificate. */
  readonly commonName?: string | undefined;
  /** Milliseconds; 0: as long as it takes. */
  readonly timeoutMs: number;
  readonly metrics: MethodMetrics;
  readonly places: CallPlaces;
}

export class GatewayCall implements Call {
  readonly path: string;
  readonly deadline: number | undefined;
  readonly remoteAddress: string;
  readonly commonName: string | undefined;
  readonly metrics: MethodMetrics;
  readonly #metadata: Metadata;
  readonly #places: CallPlaces;
  readonly #sendError: (error: RpcError) => void;
  readonly #startedAt: number = performance.now();
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #onCancel: ((reason: RpcError) => void)[] = [];
  #run: (() => void) | undefined;
  #isOver = false;
  #loss: RpcError | undefined;
  #aborter: AbortController | undefined;

  /** @param sendError Answers a call that is aborted, for example at its deadline. */
  constructor(options: GatewayCallOptions, sendError: (error: RpcError) => void) {
    this.path = options.path;
    this.remoteAddress = options.remoteAddress;
    this.commonName = options.commonName;
    this.metrics = options.metrics;
    this.#metadata = options.metadata;
    this.#places = options.places;
    this.#sendError = sendError;
    this.metrics.started();
    if (options.timeoutMs === 0) return;
    this.deadline = this.#startedAt + options.timeoutMs;
    this.#timer = setTimeout(() => this.abort(RPC_ERRORS.deadlineExceeded), timerMs(options.timeoutMs));
  }

  get isCanceled(): boolean {
    return this.#loss !== undefined;
  }

  get signal(): AbortSignal {
    if (this.#aborter === undefined) {
      this.#aborter = new AbortController();
      if (this.#loss !== undefined) this.#aborter.abort(this.#loss);
    }
    return this.#aborter.signal;
  }

  metadata(name: string): string | undefined {
    return this.#metadata.get(name)?.[0];
  }

  metadataAll(name: string): readonly string[] {
    return this.#metadata.get(name) ?? [];
  }

  onCancel(listener: (reason: RpcError) => void): void {
    if (this.#loss === undefined) this.#onCancel.push(listener);
    else listener(this.#loss);
  }

  /** Has the method run as soon as the gateway has a place for it; never, where the call is over by then. */
  start(run: () => void): void {
    this.#run = () => {
      if (!this.#isOver) run();
    };
    this.#places.enter(this.#run);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** It has its status. @returns false where it had one before. */
  over(code: Code): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    clearTimeout(this.#timer);
    if (this.#run !== undefined) this.#places.leave(this.#run);
    this.metrics.handled(code, (performance.now() - this.#startedAt) / 1000);
    return true;
  }

  /** Nobody waits for the answer any more. */
  lost(): void {
    if (this.over(CANCELED.code)) this.#lose(CANCELED);
  }

  /** Ends the call with a status that its handler has not chosen, so the handler sees a cancellation. */
  abort(status: RpcError): void {
    if (!this.over(status.code)) return;
    this.#sendError(status);
    this.#lose(status);
  }

  #lose(reason: RpcError): void {
    this.#loss = reason;
    this.#aborter?.abort(reason);
    for (const listener of this.#onCancel.splice(0)) listener(reason);
  }
}
