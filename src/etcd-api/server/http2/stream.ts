/** The base class of HTTP/2 streams: flow-control windows, buffered bytes and state. */

import type { Socket } from "node:net";
import type { BudgetAccount } from "#lib/limits/memory-budget.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import type { ClientIdentity } from "./client-identity.ts";
import { Http2ErrorCode, INITIAL_WINDOW } from "./http2.ts";
import type { ReceiveBudget } from "./receive-budget.ts";
import { OutState, type OutStream, type Sender } from "./sender.ts";

/** The parts of `Http2Connection` that its streams use. */
export interface StreamHost {
  readonly lane: Lane;
  readonly socket: Socket;
  readonly sender: Sender;
  readonly streams: { abandon(calls: number): void };
  readonly budget: ReceiveBudget;
  readonly client: ClientIdentity;
  readonly account: BudgetAccount | undefined;
  compressingBytes: number;
  remove(stream: Stream, mayStillReceive: boolean): void;
  scheduleFlush(): void;
}

export abstract class Stream implements OutStream {
  readonly id: number;
  readonly connection: StreamHost;
  readonly out = new OutState();
  /** END_STREAM has been received. */
  isRemoteEnded = false;
  /** No more frames are expected or sent. */
  isClosed = false;
  /** The bytes that the client may still send. */
  receiveWindow = INITIAL_WINDOW;
  /** Received but unconsumed bytes, which count against the connection's budget. */
  heldBytes = 0;
  /** The body bytes received so far, for comparison with `content-length`. */
  bodyBytes = 0;
  /** The size of unusually large headers, which count as the connection's debt while the stream is open. */
  headBytes = 0;
  /** Set if a few bytes of the body can cause much work, so that reading can stop inside a frame. */
  pieceBytesMax: number | undefined;
  readonly contentLength: number | undefined;

  constructor(connection: StreamHost, id: number, contentLength: number | undefined) {
    this.connection = connection;
    this.id = id;
    this.contentLength = contentLength;
  }

  /** The work that a reset wastes, in gRPC calls. */
  get resetCost(): number {
    return 1;
  }

  /** Called when the stream has been registered and may respond. */
  abstract handleOpen(): void;
  /** Called with a part of the body. The bytes never change afterwards. */
  abstract handleData(bytes: Uint8Array, from: number, to: number): void;
  /** Called once when the request body is complete, even if it is empty. */
  abstract handleEnd(): void;
  /** Called after a batch of `handleData` calls when more of the body will follow. */
  abstract settle(): void;
  /** Called when the client no longer waits for a response. Not called once END_STREAM has been sent. */
  abstract handleAbort(): void;
  abstract handleDrain(): void;
  /** Called when the stream has been removed from its connection, for any reason. */
  abstract handleClose(): void;

  handleEndSent(): void {
    // This tells the client to stop sending the request (RFC 9113 §8.1).
    if (!this.isRemoteEnded) this.connection.sender.resetStream(this.id, Http2ErrorCode.noError);
    this.connection.remove(this, !this.isRemoteEnded);
  }

  /** Sends RST_STREAM and closes the stream, without calling `handleAbort`. */
  reset(code: Http2ErrorCode): void {
    if (this.isClosed) return;
    this.connection.sender.resetStream(this.id, code);
    this.connection.remove(this, true);
    this.connection.scheduleFlush();
  }

  /** Counts buffered body bytes. @returns false if they exceed the budget, in which case the stream has been reset. */
  hold(bytes: number): boolean {
    this.heldBytes += bytes;
    if (this.connection.budget.hold(bytes)) return true;
    this.reset(Http2ErrorCode.refusedStream);
    this.handleAbort();
    return false;
  }

  release(bytes: number): void {
    this.heldBytes -= bytes;
    this.connection.budget.release(bytes);
  }

  /**
   * Refills the receive window, minus the bytes that are still buffered. To save frames, it waits until at least half
   * of the window can be returned.
   */
  restoreWindow(): void {
    if (this.isClosed || this.isRemoteEnded) return;
    const missing = INITIAL_WINDOW - this.receiveWindow - this.heldBytes;
    if (missing >= INITIAL_WINDOW / 2) this.widen(missing);
  }

  /** Lets the client send more. */
  widen(bytes: number): void {
    this.receiveWindow += bytes;
    this.connection.sender.sendWindowUpdate(this.id, bytes);
    this.connection.scheduleFlush();
  }
}
