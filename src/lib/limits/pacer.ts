/**
 * Decides how long a background thread rests, so that it leaves more of a shared core to other threads. A lower thread
 * priority would do the same, but our systemd units forbid it. Pure.
 *
 * A thread that has a core to itself never rests. A thread that gets half of a core or less rests as long as it works.
 */

/** The milliseconds to rest for each millisecond that the thread has waited for a core or for the disk. */
const REST_PER_WAIT = 2;

export class Pacer {
  /**
   * The rest that is still due. It is carried over between steps, and can be negative, because the kernel counts CPU
   * time in ticks that are longer than a step.
   */
  #owedMs = 0;

  /**
   * Records a step that took `elapsedMs` and used `cpuMs` of CPU time.
   * @returns the milliseconds to rest now, which are at most `elapsedMs`.
   */
  recordStep(elapsedMs: number, cpuMs: number): number {
    this.#owedMs += REST_PER_WAIT * (elapsedMs - cpuMs);
    const restMs = Math.max(0, Math.min(this.#owedMs, elapsedMs));
    this.#owedMs -= restMs;
    return restMs;
  }
}
