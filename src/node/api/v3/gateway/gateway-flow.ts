/** Delays the responses of a gateway call while its client has too many unread responses on other connections. */
import { type Account, type Meter, SMALL_DEBT_BYTES } from "#lib/limits/slow-client-budget.ts";
import { afterThrottle } from "#wire/grpc/after-throttle.ts";
import type { Call, ResponseFlow } from "#wire/grpc/service.ts";

export class GatewayFlow implements ResponseFlow {
  /** A stream sets this before its handler runs. */
  onRoom: (() => void) | undefined;
  readonly #call: Call;
  readonly #account: Account;
  #reservation: Meter | undefined;

  constructor(call: Call, account: Account) {
    this.#call = call;
    this.#account = account;
  }

  checkRoom(): boolean {
    const { throttle } = this.#account.budget;
    if (this.onRoom === undefined || !throttle.delays(this.#account)) return true;
    throttle.wait(this.#account, this.onRoom);
    return false;
  }

  whenRoom<T>(build: () => T | Promise<T>, isSmall?: () => boolean): T | Promise<T> {
    const account = this.#account;
    if (account.budget.throttle.delaysResponse(account, isSmall))
      return afterThrottle(this.#call, account, () => this.whenRoom(build));
    const response = build();
    // The response reaches the socket some microtasks later, after other calls have built theirs.
    if (response instanceof Uint8Array && response.length >= SMALL_DEBT_BYTES && !this.#call.isCanceled) {
      const { length } = response;
      this.#reservation = account.meter(() => length);
      this.#reservation.update();
    }
    return response;
  }

  /** Stops counting and waiting, because the call has ended. */
  release(): void {
    if (this.#reservation !== undefined) {
      this.#reservation.close();
      // The response is written next, and HTTP/2 and WebSockets would not count it before the next sweep.
      queueMicrotask(() => this.#account.measure());
    }
    if (this.onRoom !== undefined) this.#account.budget.throttle.cancel(this.#account, this.onRoom);
    this.onRoom = undefined;
  }
}
