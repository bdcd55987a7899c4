/**
 * Accounts for the memory of one call's response, from before the response is built until it is handed to the
 * transport. All protocols use this.
 */

import type { BudgetAccount, Meter } from "./memory-budget.ts";
import { type RoomWaiter, SMALL_BYTES } from "./response-room.ts";

/** A shorter response is part of a call's fixed cost, so it is neither reserved nor delayed. */
export const TINY_BYTES = 1024;
/** The estimate for a response that is usually small. */
export const USUAL_BYTES = 4096;
/** The fixed cost of a waiting call. */
const CALL_BYTES = 4096;

export class Reservation {
  readonly #account: BudgetAccount;
  #bytes = 0;
  /**
   * The size of the previous reservation. A call that has outgrown its reservation may still hold that much memory
   * while it waits for a larger one.
   */
  #replacedBytes = 0;
  #built: Meter | undefined;
  #waiter: RoomWaiter | undefined;
  /** True when `ResponseRoom` has just resumed this call, which then no longer queues behind others. */
  #isChosen = false;

  constructor(account: BudgetAccount) {
    this.#account = account;
  }

  /**
   * Reserves `bytes`, in place of any earlier reservation.
   * @returns false if the response must wait. Nothing is reserved in that case.
   */
  take(bytes: number): boolean {
    if (bytes < TINY_BYTES) return true;
    const isCovered = bytes <= this.#bytes;
    this.#replacedBytes = this.#bytes;
    this.#set(0);
    if (!isCovered && !this.#isAdmitted(bytes)) return false;
    this.#set(bytes);
    return true;
  }

  /** False if the client has too many waiting requests, so that a new one should be rejected. */
  get mayWait(): boolean {
    return this.#account.budget.room.mayWait(this.#account);
  }

  /**
   * Calls `run` as soon as `take(bytes)` would succeed, unless the reservation is released first. Does nothing if the
   * call is already waiting.
   * @param requestBytes The memory that the call holds while it waits.
   */
  wait(bytes: number, requestBytes: number, run: () => void): void {
    if (this.#waiter !== undefined) return;
    this.#waiter = {
      holder: this.#account,
      bytes,
      requestBytes: CALL_BYTES + Math.max(requestBytes, this.#replacedBytes),
      run: () => {
        this.#waiter = undefined;
        this.#isChosen = true;
        run();
      },
    };
    this.#account.budget.room.wait(this.#waiter);
  }

  /**
   * Returns whether a stream may build a message now. If not, `onRoom` is called when there is room. Nothing is
   * reserved, because a stream writes its message immediately.
   */
  checkRoom(bytes: number, onRoom: () => void): boolean {
    if (bytes < TINY_BYTES || this.#isAdmitted(bytes)) return true;
    this.wait(bytes, 0, onRoom);
    return false;
  }

  /**
   * Counts a stream's message as soon as it is written, because a thousand other streams may write in the same turn of
   * the event loop.
   */
  recordWrite(bytes: number): void {
    if (bytes >= TINY_BYTES) this.#account.measure();
  }

  /**
   * Replaces the estimate with the real size of the response. A large response counts as the connection's debt, so this
   * call may make the budget close any connection.
   */
  settle(bytes: number): void {
    this.#built?.close();
    this.#built = undefined;
    if (bytes < SMALL_BYTES) {
      this.#set(bytes < TINY_BYTES ? 0 : bytes);
      return;
    }
    this.#set(0);
    this.#built = this.#account.addMeter(() => bytes);
    this.#built.update();
  }

  /** Counts memory that the call keeps while it waits as the connection's debt, until the meter is closed. */
  charge(bytes: number): Meter {
    return this.#account.addMeter(() => bytes, false);
  }

  /**
   * Frees the reservation and cancels any wait. Call it once the response has been handed to the transport, or when the
   * call has ended.
   */
  release(): void {
    if (this.#waiter !== undefined) this.#account.budget.room.cancel(this.#waiter);
    this.#waiter = undefined;
    if (this.#bytes === 0 && this.#built === undefined) return;
    this.#set(0);
    this.#built?.close();
    this.#built = undefined;
    this.#account.measure();
  }

  #isAdmitted(bytes: number): boolean {
    const { room } = this.#account.budget;
    if (!this.#isChosen || bytes < SMALL_BYTES) return room.canAdmit(this.#account, bytes);
    this.#isChosen = false;
    return room.hasRoomFor(this.#account, bytes);
  }

  #set(bytes: number): void {
    this.#account.budget.room.record(this.#account, bytes - this.#bytes);
    this.#bytes = bytes;
  }
}
