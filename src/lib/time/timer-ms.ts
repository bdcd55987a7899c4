/** The longest delay of a Node timer, about 25 days. A timer with a longer delay fires at once. Pure. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Clamps a delay to the range of a timer, so a very long timer fires early. Pure. */
export function clampTimerMs(ms: number): number {
  return Math.min(Math.max(ms, 0), TIMER_MS_MAX);
}
