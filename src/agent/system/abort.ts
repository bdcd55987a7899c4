/** Ties work, connections and pauses to an AbortSignal, so that nothing outlives the step that started it. */
import { setMaxListeners } from "node:events";
import { pause } from "#discovery-api/client/registration/token-protocol.ts";
import type { Clock } from "../machine.ts";

/** One shared abort reason, because creating an error for each scope would capture a stack trace that nobody reads. */
const ENDED = new Error("the work has ended");

/**
 * Runs `work` with a signal that aborts with its parent, on `cancel`, or when the work ends, so that nothing it has
 * started outlives it. `AbortSignal.any` would leave a reference on the long-lived parent for every call.
 */
export async function withScope<T>(
  parent: AbortSignal,
  work: (signal: AbortSignal, cancel: () => void) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const cancel = (): void => controller.abort(parent.reason ?? ENDED);
  setMaxListeners(0, controller.signal);
  if (parent.aborted) cancel();
  parent.addEventListener("abort", cancel);
  try {
    return await work(controller.signal, cancel);
  } finally {
    parent.removeEventListener("abort", cancel);
    cancel();
  }
}

/** Closes a connection after `work`, or as soon as `signal` aborts, which ends the calls in flight. */
export async function withConnection<T>(
  connection: { close(): void },
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const close = (): void => connection.close();
  signal.addEventListener("abort", close);
  try {
    return await work();
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

/**
 * Waits for `work` until the signal aborts. It does not cancel the work, which other callers may share.
 * @throws the signal's reason, or the error of `work`.
 */
export function raceWithAbort<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/** Returns the real clock. Its `sleep` rejects with the signal's reason. */
export function createAbortableClock(signal: AbortSignal): Clock {
  return { now: () => performance.now(), date: Date.now, sleep: (ms) => pause(ms, signal) };
}
