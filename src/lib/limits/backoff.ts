/** Exponential back-off. Pure. */

export interface Backoff {
  /** The pause after the first failure. */
  readonly minMs: number;
  readonly maxMs: number;
}

/**
 * Returns how long to wait before the next attempt. The pause doubles with each failure, and never exceeds `maxMs`,
 * even if that is below `minMs`. A caller that needs jitter adds it.
 * @param failures The number of failures in a row, including the latest one. Without a failure there is no pause.
 */
export function computeBackoffMs(failures: number, { minMs, maxMs }: Backoff): number {
  return failures === 0 ? 0 : Math.min(minMs * 2 ** (failures - 1), maxMs);
}
