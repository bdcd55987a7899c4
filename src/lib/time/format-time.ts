/** Formats times in UTC. Pure. */

/** Formats a time as `quorate backup` lists it, such as `2026-01-31T08:00:00Z`. */
export function formatTime(time: number): string {
  return new Date(time).toISOString().replace(/\.\d+/, "");
}

/** Formats milliseconds since 1970 as RFC 3339. */
export function toIsoTime(ms: number): string {
  return new Date(ms).toISOString();
}

export function toOptionalIsoTime(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : toIsoTime(ms);
}
