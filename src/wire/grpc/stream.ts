/** One stream of a connection, as the connection sees it: windows, what is held, which half is closed. */
import type { Http2Connection } from "./connection.ts";
import { ErrorCode, INITIAL_WINDOW } from "./http2.ts";
import { OutState, type OutStream } from "./sender.ts";

export abstract class Stream implements OutStream {
  readonly id: number;
  readonly connection: Http2Connection;
  readonly out: OutState = new OutState();
  /** END_STREAM has come. */
  isRemoteEnded = false;
  /** No frame of it is expected, and none is sent any more. */
  isClosed = false;
  /** What the client may still send on it. */
  receiveWindow: number = INITIAL_WINDOW;
  /** Received and not consumed: counts against the connection. */
  heldBytes = 0;
  /** Of the body, as far as it has come, to compare with content-length. */
  bodyBytes = 0;
  /** The size of unusually large headers, which count as the connection's debt while the stream is open. */
  headBytes = 0;
  readonly contentLength: number | undefined;

  constructor(connection: Http2Connection, id: number, contentLength: number | undefined) {
    this.connection = connection;
    this.id = id;
    this.contentLength = contentLength;
  }

  /** The work that a reset wastes, in gRPC calls. */
  get resetCost(): number {
    return 1;
  }

  /** It is one of the connection's now, and may be answered. */
  abstract begun(): void;
  /** Part of the body: a view, of bytes that nobody changes. */
  abstract received(bytes: Uint8Array, from: number, to: number): void;
  /** The body is complete. Called once, and before anything is answered to an empty one. */
  abstract receivedAll(): void;
  /** All that came at once has been given; more of the body will follow. */
  abstract settle(): void;
  /** Nobody waits for an answer any more. Not called once END_STREAM was sent. */
  abstract lost(): void;
  abstract drained(): void;
  /** It is none of the connection's any more, for whatever reason. */
  abstract closed(): void;

  sentAll(): void {
    // A client that has not said all need not go on (RFC 9113 §8.1).
    if (!this.isRemoteEnded) this.connection.sender.resetStream(this.id, ErrorCode.noError);
    this.connection.remove(this, !this.isRemoteEnded);
  }

  /** Ends it both ways; nobody is told here. */
  reset(code: ErrorCode): void {
    if (this.isClosed) return;
    this.connection.sender.resetStream(this.id, code);
    this.connection.remove(this, true);
    this.connection.wake();
  }

  /** Counts what is kept of the body. @returns false where it is too much: the stream has been reset. */
  hold(bytes: number): boolean {
    this.heldBytes += bytes;
    if (this.connection.budget.hold(bytes)) return true;
    this.reset(ErrorCode.refusedStream);
    this.lost();
    return false;
  }

  /** What was held is needed no longer. */
  release(bytes: number): void {
    this.heldBytes -= bytes;
    this.connection.budget.release(bytes);
  }

  /** Gives the client back what it has used of the window, less what is held. */
  restoreWindow(): void {
    if (this.isClosed || this.isRemoteEnded) return;
    const missing = INITIAL_WINDOW - this.receiveWindow - this.heldBytes;
    if (missing >= INITIAL_WINDOW / 2) this.widen(missing);
  }

  /** Lets the client send more. */
  widen(bytes: number): void {
    this.receiveWindow += bytes;
    this.connection.sender.windowUpdate(this.id, bytes);
    this.connection.wake();
  }
}
