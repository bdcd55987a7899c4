/** SIGINT and SIGTERM as the wish to stop in good order; a second one ends the process. */

export interface Interruption {
  readonly signal: AbortSignal;
  /** Resolves with the first one. */
  readonly came: Promise<void>;
}

export function onInterrupt(): Interruption {
  const controller = new AbortController();
  const came = new Promise<void>((resolve) => {
    for (const name of ["SIGINT", "SIGTERM"] as const)
      process.once(name, () => {
        controller.abort();
        resolve();
      });
  });
  return { signal: controller.signal, came };
}
