/** Delays the responses of one call while its connection is overfull. */
import { deferred } from "../../lib/deferred.ts";
import type { CallContext } from "./call-context.ts";
import type { ResponseFlow } from "./service.ts";

export class CallFlow implements ResponseFlow {
  /** The handler has been asked to stop writing, and waits for `onDrain`. */
  wantsDrain = false;
  readonly #call: CallContext;
  #reservedBytes = 0;

  constructor(call: CallContext) {
    this.#call = call;
  }

  checkRoom(): boolean {
    const call = this.#call;
    if (call.isClosed || !call.connection.isOverfull) return true;
    this.wantsDrain = true;
    call.connection.park(call, () => call.drained());
    return false;
  }

  whenRoom<T>(build: () => T | Promise<T>): T | Promise<T> {
    const call = this.#call;
    call.throwIfCanceled();
    if (!call.connection.isOverfull) return this.#reserve(build());
    return deferred(
      (run) => {
        call.onCancel(run);
        call.connection.park(call, run);
      },
      () => this.whenRoom(build),
    );
  }

  /** Stops counting the built response, because the sender has it or the call has ended. */
  release(): void {
    this.#call.connection.reservedBytes -= this.#reservedBytes;
    this.#reservedBytes = 0;
  }

  /** Counts an encoded response at once. It reaches the sender some microtasks later, after other calls have built theirs. */
  #reserve<T>(response: T): T {
    if (!(response instanceof Uint8Array) || this.#call.isClosed) return response;
    this.#reservedBytes += response.length;
    this.#call.connection.reservedBytes += response.length;
    return response;
  }
}
