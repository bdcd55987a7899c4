/** The `ServerCall` that handlers see for a unary or streaming request from the JSON gateway or the web UI. */

import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { MethodMetrics } from "#etcd-api/server/call-host.ts";
import type { MetadataName } from "#etcd-api/server/request-head.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { BudgetAccount } from "#lib/limits/memory-budget.ts";
import { Reservation } from "#lib/limits/reservation.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";

export interface GatewayCallOptions {
  /** The method's path, for example `/etcdserverpb.KV/Range`. */
  readonly path: string;
  readonly metadata: ServerCall["metadata"];
  /** The client's address and port. */
  readonly remoteAddress: string;
  readonly lane: Lane;
  /** See `ServerCall`. The JSON gateway omits it, because etcd's gateway calls with its own certificate. */
  readonly commonName?: string | undefined;
  /** Zero means no timeout. */
  readonly timeoutMs: number;
  readonly metrics: MethodMetrics;
  readonly account?: BudgetAccount | undefined;
}

export class GatewayCall implements ServerCall {
  readonly path: string;
  readonly remoteAddress: string;
  readonly lane: Lane;
  readonly commonName: string | undefined;
  readonly metrics: MethodMetrics;
  readonly reservation: Reservation | undefined;
  readonly metadata: ServerCall["metadata"];
  startParts: ServerCall["startParts"];
  readonly #sendError: (error: RpcError) => void;
  readonly #startedAt: number = performance.now();
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #onCancel: ((reason: RpcError) => void)[] = [];
  #isFinished = false;
  #cancelReason: RpcError | undefined;
  #aborter: AbortController | undefined;

  /** @param sendError Sends the error when the call is aborted, for example at its deadline. */
  constructor(options: GatewayCallOptions, sendError: (error: RpcError) => void) {
    this.path = options.path;
    this.remoteAddress = options.remoteAddress;
    this.lane = options.lane;
    this.commonName = options.commonName;
    this.metrics = options.metrics;
    this.reservation = options.account && new Reservation(options.account);
    this.metadata = options.metadata;
    this.#sendError = sendError;
    this.metrics.started();
    if (options.timeoutMs === 0) return;
    this.#timer = setTimeout(() => this.abort(RPC_ERRORS.deadlineExceeded), clampTimerMs(options.timeoutMs));
  }

  get isCanceled(): boolean {
    return this.#cancelReason !== undefined;
  }

  get signal(): AbortSignal {
    if (this.#aborter === undefined) {
      this.#aborter = new AbortController();
      if (this.#cancelReason !== undefined) this.#aborter.abort(this.#cancelReason);
    }
    return this.#aborter.signal;
  }

  metadataAll(name: MetadataName): readonly string[] {
    const value = this.metadata(name);
    return value === undefined ? [] : [value];
  }

  onCancel(listener: (reason: RpcError) => void): void {
    if (this.#cancelReason === undefined) this.#onCancel.push(listener);
    else listener(this.#cancelReason);
  }

  /** Calls `run` in the lane's turn, unless the call has finished by then. */
  start(run: () => void): void {
    this.lane.run(() => {
      if (!this.#isFinished) run();
    });
  }

  get isFinished(): boolean {
    return this.#isFinished;
  }

  /** Records the final status. @returns False if the call had already finished. */
  finish(code: Code): boolean {
    if (this.#isFinished) return false;
    this.#isFinished = true;
    clearTimeout(this.#timer);
    this.reservation?.release();
    this.metrics.handled(code, (performance.now() - this.#startedAt) / 1000);
    return true;
  }

  /** Cancels the call because the client has disconnected. */
  disconnect(): void {
    if (this.finish(RPC_ERRORS.canceled.code)) this.#cancel(RPC_ERRORS.canceled);
  }

  /** Ends the call from outside its handler. The client gets `status`, and the handler sees a cancellation. */
  abort(status: RpcError): void {
    if (!this.finish(status.code)) return;
    this.#sendError(status);
    this.#cancel(status);
  }

  #cancel(reason: RpcError): void {
    this.#cancelReason = reason;
    this.#aborter?.abort(reason);
    for (const listener of this.#onCancel.splice(0)) listener(reason);
  }
}
