/** Formats a time to the second, in UTC. Pure. */

/** Formats a time as `quorate backup` lists it, such as `2026-01-31T08:00:00Z`. */
export function formatTime(time: number): string {
  return new Date(time).toISOString().replace(/\.\d+/, "");
}
