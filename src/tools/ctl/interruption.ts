/** Turns SIGINT and SIGTERM into a request for a clean stop. A repeated signal ends the process. */

export interface Interruption {
  readonly signal: AbortSignal;
  /** Resolves on the first signal. */
  readonly received: Promise<void>;
}

export function onInterrupt(): Interruption {
  const controller = new AbortController();
  const received = new Promise<void>((resolve) => {
    for (const name of ["SIGINT", "SIGTERM"] as const)
      process.once(name, () => {
        controller.abort();
        resolve();
      });
  });
  return { signal: controller.signal, received };
}
