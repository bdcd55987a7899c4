import { setMaxListeners } from "node:events";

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
