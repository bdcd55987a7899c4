/** Delays work until the client of a call has room for its response. */

import type { Reservation } from "#lib/limits/reservation.ts";
import { runScheduled } from "#lib/time/run-scheduled.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";

/** The part of a `ServerCall` that is needed to wait for memory. */
interface WaitingCall {
  readonly reservation?: Reservation | undefined;
  readonly isCanceled: boolean;
  readonly signal: AbortSignal;
  onCancel(listener: () => void): void;
}

/**
 * A decoded request may take this many times as much memory as its message. The amount that is counted is capped at the
 * estimate of the response.
 */
const DECODED_FACTOR = 32;

/** The transports recognize this instance, and ask the client to retry after one second. */
export const NO_ROOM: RpcError = new RpcError(
  Code.resourceExhausted,
  "grpc: too many requests wait for memory, and this one was not executed; read earlier responses and retry in 1s",
);

/**
 * Reserves `size()` bytes for the response and then runs `work`, waiting for room if necessary. After a wait, `size` is
 * called again, because the response may have grown.
 * @param requestBytes The size of the request. Pass it only if the request has not changed anything yet, because it
 * allows the call to be rejected instead of waiting.
 * @throws RpcError resourceExhausted, or the reason why the call was cancelled.
 */
export function runWithReservation<T>(
  call: WaitingCall,
  size: () => number,
  work: () => T | Promise<T>,
  requestBytes?: number,
): T | Promise<T> {
  const { reservation } = call;
  if (reservation !== undefined && call.isCanceled) throw call.signal.reason;
  const bytes = size();
  if (reservation === undefined || reservation.take(bytes)) return work();
  if (requestBytes !== undefined && !reservation.mayWait) throw NO_ROOM;
  let resume: (() => void) | undefined;
  return runScheduled(
    (run) => {
      resume = run;
      reservation.wait(bytes, Math.min(bytes, (requestBytes ?? 0) * DECODED_FACTOR), run);
      call.onCancel(() => resume?.());
    },
    () => {
      resume = undefined;
      return runWithReservation(call, size, work, requestBytes);
    },
  );
}
