/** Fake gRPC calls and streams, for calling the API without a transport. */

import { getEventListeners } from "node:events";
import { type DescMessage, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { type EncodedMessage, joinPieces } from "#etcd-api/proto/pieces.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { awaitWholeMessage, type ServerCall, type ServerStream } from "#etcd-api/server/service.ts";
import { Lane, schedulerStats } from "#lib/limits/scheduler.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { V3Api } from "#node/api/v3/api.ts";

export class TestCall implements ServerCall {
  readonly path: string;
  readonly remoteAddress = "127.0.0.1:50000";
  readonly lane: Lane = new Lane("127.0.0.1");
  readonly commonName: string | undefined;
  readonly #metadata: Readonly<Record<string, string>>;
  readonly #controller = new AbortController();
  readonly #listeners: ((reason: RpcError) => void)[] = [];
  #reason: RpcError | undefined = undefined;

  constructor(path = "", metadata: Readonly<Record<string, string>> = {}, commonName?: string) {
    this.path = path;
    this.#metadata = metadata;
    this.commonName = commonName;
  }

  get isCanceled(): boolean {
    return this.#reason !== undefined;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** The number of cancellation listeners. */
  get listenerCount(): number {
    return this.#listeners.length + getEventListeners(this.signal, "abort").length;
  }

  metadata(name: string): string | undefined {
    return this.#metadata[name];
  }

  metadataAll(name: string): readonly string[] {
    const value = this.#metadata[name];
    return value === undefined ? [] : [value];
  }

  onCancel(listener: (reason: RpcError) => void): void {
    if (this.#reason === undefined) this.#listeners.push(listener);
    else listener(this.#reason);
  }

  cancel(reason: RpcError = new RpcError(Code.canceled, "context canceled")): void {
    this.#reason = reason;
    this.#controller.abort(reason);
    for (const listener of this.#listeners.splice(0)) listener(reason);
  }
}

/** The server's end of a stream, with extra methods that let the test act as the client. */
export class TestStream implements ServerStream<Uint8Array, Uint8Array> {
  readonly call: TestCall;
  readonly written: Uint8Array[] = [];
  /** How many messages the client accepts before it stops reading. */
  room = Number.POSITIVE_INFINITY;
  isPaused = false;
  status: RpcError | "ok" | undefined = undefined;
  readonly #waiting: Uint8Array[] = [];
  #onMessage: ((message: Uint8Array) => void) | undefined = undefined;
  #onEnd: (() => void) | undefined = undefined;
  #onDrain: (() => void) | undefined = undefined;
  #hasEnded = false;

  constructor(call: TestCall) {
    this.call = call;
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
    this.#deliver();
  }

  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    this.#deliver();
  }

  hasRoom = true;
  unsentBytes = 0;

  checkRoom(): boolean {
    return this.hasRoom;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.#deliver();
  }

  write(message: Uint8Array): boolean {
    return this.writeEncoded(message);
  }

  writeEncoded(encoded: EncodedMessage): boolean {
    const message = runToEnd(joinPieces(encoded));
    if (this.status !== undefined) return true;
    this.written.push(message);
    this.room -= 1;
    return this.room > 0;
  }

  end(): void {
    this.status ??= "ok";
  }

  fail(error: RpcError): void {
    this.status ??= error;
  }

  /** Sends a message from the client. */
  send(message: Uint8Array): void {
    this.#waiting.push(message);
    this.#deliver();
  }

  sendEnd(): void {
    this.#hasEnded = true;
    this.#deliver();
  }

  /** Lets the client continue reading. */
  drain(room = Number.POSITIVE_INFINITY): void {
    this.room = room;
    this.#onDrain?.();
  }

  #deliver(): void {
    while (!this.isPaused && this.#onMessage !== undefined) {
      const message = this.#waiting.shift();
      if (message === undefined) break;
      this.#onMessage(message);
    }
    if (this.#hasEnded && this.#waiting.length === 0) {
      const onEnd = this.#onEnd;
      this.#onEnd = undefined;
      onEnd?.();
    }
  }
}

/** Calls a unary method. The promise rejects with an `RpcError` if the call fails. */
export async function callUnary<I extends DescMessage, O extends DescMessage>(
  api: Pick<V3Api, "methods">,
  rpc: RpcMethod<I, O>,
  request: MessageInitShape<I>,
  call: TestCall = new TestCall(getMethodPath(rpc)),
): Promise<MessageShape<O>> {
  const method = api.methods.get(getMethodPath(rpc));
  if (method?.type !== "unary") throw new Error(`${rpc.name} is not unary`);
  const response = await awaitWholeMessage(method.handle(encodeMessage(rpc.input, request), call), call);
  return decodeMessage(rpc.output, response);
}

export function openStream(
  api: Pick<V3Api, "methods">,
  path: string,
  call: TestCall = new TestCall(path),
): TestStream {
  const method = api.methods.get(path);
  if (method === undefined || method.type === "unary" || method.type === "server_stream")
    throw new Error(`${path} is no stream`);
  const stream = new TestStream(call);
  method.open(stream);
  return stream;
}

export function openServerStream(
  api: Pick<V3Api, "methods">,
  path: string,
  message: Uint8Array,
  call: TestCall = new TestCall(path),
): TestStream {
  const method = api.methods.get(path);
  if (method?.type !== "server_stream") throw new Error(`${path} is no stream`);
  const stream = new TestStream(call);
  method.open(message, stream);
  return stream;
}

/** Waits for a call that must fail, and returns its code and message, such as `12 mvcc: …`. */
export async function describeRejection(pending: Promise<unknown>): Promise<string> {
  try {
    await pending;
  } catch (error) {
    if (error instanceof RpcError) return `${error.code} ${error.message}`;
    throw error;
  }
  throw new Error("it was not refused");
}

/**
 * Waits until the work that is already scheduled has run. A turn does not count if the scheduler holds that work back,
 * which it may do because of an earlier file's clients.
 */
export async function waitTurns(count = 4): Promise<void> {
  let turns = 0;
  while (turns < count) {
    const { usedMs } = schedulerStats;
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
    const isHeldBack = schedulerStats.waiting > 0 && schedulerStats.usedMs === usedMs;
    if (!isHeldBack) turns += 1;
  }
}
