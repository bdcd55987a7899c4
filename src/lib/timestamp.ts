/** Times as etcd's log writes them. */

/** A larger difference means that the clock was set. A smaller one comes from the resolution of `Date.now()`. */
const DRIFT_MAX_US = 2000;

let offsetUs = 0;

/**
 * Returns the system time in microseconds since 1970. It combines two clocks, because `Date.now()` is too coarse to
 * order lines and `performance.now()` ignores changes to the system clock.
 */
export function clockMicroseconds(): number {
  const wall = Date.now() * 1000;
  const fine = Math.floor((performance.timeOrigin + performance.now()) * 1000) + offsetUs;
  if (Math.abs(fine - wall) <= DRIFT_MAX_US) return fine;
  offsetUs += wall - fine;
  return wall;
}

/**
 * Go's layout `2006-01-02T15:04:05.000000Z0700` in local time, `Z` for UTC.
 * Source: etcd `client/pkg/logutil/zap.go` (DefaultZapLoggerConfig).
 * @param offsetMinutes The offset east of UTC. The default is the machine's time zone.
 */
export function formatTimestamp(microseconds: number, offsetMinutes?: number): string {
  const at = new Date(Math.floor(microseconds / 1000));
  const offset = offsetMinutes ?? -at.getTimezoneOffset();
  const local = new Date(at.getTime() + offset * 60_000).toISOString().slice(0, 19);
  const digits = String(microseconds % 1_000_000).padStart(6, "0");
  const zone = `${offset < 0 ? "-" : "+"}${twoDigits(Math.floor(Math.abs(offset) / 60))}${twoDigits(Math.abs(offset) % 60)}`;
  return `${local}.${digits}${offset === 0 ? "Z" : zone}`;
}

function twoDigits(number: number): string {
  return String(number).padStart(2, "0");
}
