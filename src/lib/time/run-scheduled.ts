/**
 * Runs `work` when a scheduler says so, and settles with its result. Unlike `await`, it runs the work inside the
 * scheduler's callback, so the scheduler sees the time and memory used before it starts the next piece of work.
 */
export function runScheduled<T>(schedule: (run: () => void) => void, work: () => T | Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    schedule(() => {
      try {
        resolve(work());
      } catch (error) {
        reject(error);
      }
    });
  });
}
