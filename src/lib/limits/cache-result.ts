/** Caches a result for a short time, so that many callers share one computation. */

/** Returns a function that calls `compute` at most once in `ms`, and otherwise repeats the last result. */
export function cacheResult<T>(ms: number, compute: () => T): () => T {
  let last: { readonly value: T; readonly until: number } | undefined;
  return () => {
    const now = performance.now();
    if (last === undefined || now >= last.until) last = { value: compute(), until: now + ms };
    return last.value;
  };
}
