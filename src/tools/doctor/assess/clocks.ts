/** Reports clock skew. Pure. */
import { error, type Finding } from "../finding.ts";

export interface ClockSample {
  /** The member's name in the report, such as `infra1 (http://10.0.1.11:2380)`. */
  readonly label: string;
  /** The member's clock minus this machine's. */
  readonly aheadMs: number;
  /** The margin of error, since the clock was read at an unknown moment of the round trip. */
  readonly uncertainMs: number;
}

/** etcd warns about a skew above this limit. */
const SKEW_MAX_MS = 1000;
/** A reading with a larger margin of error is reported as a range. */
const PRECISE_MS = 100;
const FIX = "enable NTP on every machine (`timedatectl set-ntp true`, or chrony)";

/**
 * Reports clocks that differ from this machine's. If several members agree with each other, it reports this machine's
 * clock as the wrong one.
 */
export function assessClocks(readings: readonly ClockSample[]): readonly Finding[] {
  const wrong = readings.filter(({ aheadMs, uncertainMs }) => Math.abs(aheadMs) > SKEW_MAX_MS + uncertainMs);
  const [best] = wrong.toSorted((a, b) => a.uncertainMs - b.uncertainMs);
  if (best === undefined) return [];
  const agree = readings.every(
    ({ aheadMs, uncertainMs }) =>
      Math.abs(aheadMs - best.aheadMs) <= SKEW_MAX_MS + uncertainMs + best.uncertainMs,
  );
  if (readings.length > 1 && agree) {
    return [
      error("clock_skew", `the clock of this machine is ${describeSkew(best, -1)} the members' clocks`, FIX),
    ];
  }
  return wrong.map((reading) =>
    error("clock_skew", `the clock of ${reading.label} is ${describeSkew(reading, 1)} this machine's`, FIX),
  );
}

function describeSkew({ aheadMs, uncertainMs }: ClockSample, sign: 1 | -1): string {
  const skewMs = Math.abs(aheadMs);
  const seconds =
    uncertainMs < PRECISE_MS
      ? (skewMs / 1000).toFixed(1)
      : `${Math.floor((skewMs - uncertainMs) / 1000)} to ${Math.ceil((skewMs + uncertainMs) / 1000)}`;
  return `${seconds} s ${aheadMs * sign > 0 ? "ahead of" : "behind"}`;
}
