/** Puts a timeout on waiting for the other end of a socket. */
import type { Socket } from "node:net";
import { IoTimeout } from "#lib/io-timeout.ts";

/**
 * A running machine accepts a connection at once, because the kernel does that. The timeout allows for one lost packet.
 */
export const CONNECT_TIMEOUT_MS = 2000;

/**
 * Awaits `wait`, and destroys the socket if the signal aborts or the time runs out. A timeout has the code ETIMEDOUT.
 * @param wait Must reject when the socket fails.
 */
export async function limitWait<T>(
  socket: Socket,
  ms: number,
  signal: AbortSignal,
  wait: Promise<T>,
): Promise<T> {
  const timeout = new IoTimeout(ms, () =>
    socket.destroy(Object.assign(new Error("timed out"), { code: "ETIMEDOUT" })),
  );
  const cancel = (): void => void socket.destroy(new Error("canceled"));
  // Many calls share one signal, and Node warns about more than ten listeners on it.
  const own = AbortSignal.any([signal]);
  if (own.aborted) cancel();
  own.addEventListener("abort", cancel);
  try {
    return await wait;
  } finally {
    timeout.clear();
    own.removeEventListener("abort", cancel);
  }
}
