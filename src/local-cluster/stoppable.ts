/** The part that the results of `startService` and `startCluster` share. */

/**
 * Processes that belong to this process. They do not keep it alive. If it ends without `stop()`, even through SIGKILL,
 * they are killed and their temporary data is removed a moment later.
 */
export interface Stoppable {
  /** Resolves when the processes have exited and their temporary data is removed. It is safe to call more than once. */
  stop(): Promise<void>;
  /** Calls `stop()` at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Lets `await using` call `stop`. */
export function createStoppable(stop: () => Promise<void>): Stoppable {
  return { stop, [Symbol.asyncDispose]: stop };
}
