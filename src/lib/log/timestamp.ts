/** The `ts` field of a log line, as etcd writes it. */

/**
 * If the two clocks differ by more than this, the system clock was set. A smaller difference comes from the resolution
 * of `Date.now()`.
 */
const DRIFT_MAX_US = 2000;

let offsetUs = 0;

/**
 * Returns the system time in microseconds since 1970. It combines two clocks, because `Date.now()` is too coarse to
 * order lines and `performance.now()` ignores changes to the system clock.
 */
export function nowMicroseconds(): number {
  const wall = Date.now() * 1000;
  const fine = Math.floor((performance.timeOrigin + performance.now()) * 1000) + offsetUs;
  if (Math.abs(fine - wall) <= DRIFT_MAX_US) return fine;
  offsetUs += wall - fine;
  return wall;
}

/**
 * Formats a time in Go's layout `2006-01-02T15:04:05.000000Z0700`, which is local time with its offset, or `Z` for UTC.
 * Source: etcd `client/pkg/logutil/zap.go` (DefaultZapLoggerConfig).
 * @param offsetMinutes The offset east of UTC. The default is the machine's time zone.
 */
export function formatTimestamp(microseconds: number, offsetMinutes?: number): string {
  const at = new Date(Math.floor(microseconds / 1000));
  const offset = offsetMinutes ?? -at.getTimezoneOffset();
  const local = new Date(at.getTime() + offset * 60_000).toISOString().slice(0, 19);
  const digits = String(microseconds % 1_000_000).padStart(6, "0");
  const hoursAndMinutes = Math.floor(Math.abs(offset) / 60) * 100 + (Math.abs(offset) % 60);
  const zone = `${offset < 0 ? "-" : "+"}${String(hoursAndMinutes).padStart(4, "0")}`;
  return `${local}.${digits}${offset === 0 ? "Z" : zone}`;
}
