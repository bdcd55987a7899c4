/** Delays the responses of one call while its connection is overfull or its client is throttled. */
import { deferred } from "#lib/deferred.ts";
import { SMALL_DEBT_BYTES } from "#lib/limits/slow-client-budget.ts";
import { afterThrottle } from "./after-throttle.ts";
import type { CallContext } from "./call-context.ts";
import type { ResponseFlow } from "./service.ts";

export class CallFlow implements ResponseFlow {
  /** The handler has been asked to stop writing, and waits for `onDrain`. */
  wantsDrain = false;
  readonly #call: CallContext;
  #reservedBytes = 0;
  #drain: (() => void) | undefined;

  constructor(call: CallContext) {
    this.#call = call;
  }

  checkRoom(): boolean {
    const call = this.#call;
    if (call.isClosed) return true;
    const { isOverfull, account } = call.connection;
    if (!isOverfull && account?.budget.throttle.delays(account) !== true) return true;
    this.wantsDrain = true;
    this.#drain ??= () => call.drained();
    if (isOverfull) call.connection.park(call, this.#drain);
    else account?.budget.throttle.wait(account, this.#drain);
    return false;
  }

  whenRoom<T>(build: () => T | Promise<T>, isSmall?: () => boolean): T | Promise<T> {
    const call = this.#call;
    call.throwIfCanceled();
    const { isOverfull, account } = call.connection;
    if (!isOverfull) {
      return account?.budget.throttle.delaysResponse(account, isSmall) === true
        ? afterThrottle(call, account, () => this.whenRoom(build))
        : this.#reserve(build());
    }
    return deferred(
      (run) => {
        call.onCancel(run);
        call.connection.park(call, run);
      },
      () => this.whenRoom(build, isSmall),
    );
  }

  /** Stops counting the built response, because the sender has it or the call has ended. */
  release(): void {
    const { account } = this.#call.connection;
    if (this.#drain !== undefined) account?.budget.throttle.cancel(account, this.#drain);
    this.#call.connection.reservedBytes -= this.#reservedBytes;
    this.#reservedBytes = 0;
  }

  /** Counts an encoded response at once. It reaches the sender some microtasks later, after other calls have built theirs. */
  #reserve<T>(response: T): T {
    if (!(response instanceof Uint8Array) || this.#call.isClosed) return response;
    this.#reservedBytes += response.length;
    this.#call.connection.reservedBytes += response.length;
    if (response.length >= SMALL_DEBT_BYTES) this.#call.connection.account?.measure();
    return response;
  }
}
