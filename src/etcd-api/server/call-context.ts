/** The metadata, client identity, deadline and cancellation state of a call. */

import type { Logger } from "pino";
import type { Lane } from "#lib/limits/scheduler.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { RpcError } from "../proto/rpc-error.ts";
import type { Http2Connection } from "./http2/connection.ts";
import { Stream } from "./http2/stream.ts";
import { type GrpcHead, getHeaderValues, type RequestHead } from "./request-head.ts";
import type { ServerCall } from "./service.ts";

type CancelListener = (reason: RpcError) => void;

const NO_LISTENERS: readonly CancelListener[] = [];

export abstract class CallContext extends Stream implements ServerCall {
  readonly path: string;
  /** A `performance.now()` value in milliseconds, or undefined if the client set no deadline. */
  readonly deadline: number | undefined;
  lane: Lane = this.connection.lane;
  protected readonly grpc: GrpcHead;
  readonly #head: RequestHead;
  #cancelReason: RpcError | undefined;
  #aborter: AbortController | undefined;
  #listeners: readonly CancelListener[] = NO_LISTENERS;

  constructor(connection: Http2Connection, id: number, head: RequestHead, grpc: GrpcHead) {
    super(connection, id, head.contentLength);
    this.path = head.path;
    this.grpc = grpc;
    this.#head = head;
    if (grpc.timeoutMs !== undefined) this.deadline = performance.now() + grpc.timeoutMs;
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

  get remoteAddress(): string {
    return this.connection.client.address;
  }

  get origin(): string {
    return `${this.#head.scheme}://${this.#head.authority}`;
  }

  get commonName(): string | undefined {
    return this.connection.client.commonName;
  }

  metadata(name: string): string | undefined {
    const fields = this.#head.fields;
    for (let at = 0; at < fields.length; at += 2) if (fields[at] === name) return fields[at + 1];
    return undefined;
  }

  metadataAll(name: string): readonly string[] {
    return getHeaderValues(this.#head.fields, name);
  }

  onCancel(listener: CancelListener): void {
    if (this.#cancelReason === undefined) this.#listeners = [...this.#listeners, listener];
    else listener(this.#cancelReason);
  }

  /** Aborts the signal and calls the cancel listeners. It must be called at most once. */
  protected cancel(reason: RpcError, logger: Logger): void {
    this.#cancelReason = reason;
    this.#aborter?.abort(reason);
    const listeners = this.#listeners;
    this.#listeners = NO_LISTENERS;
    for (const listener of listeners) {
      try {
        listener(reason);
      } catch (error) {
        logBug(logger, this.path, error);
      }
    }
  }
}
