/** Reports clock skew. Pure. */
import { error, type Finding } from "./finding.ts";

export interface ClockSample {
  /** `infra1 (http://10.0.1.11:2380)` */
  readonly label: string;
  /** The member's clock minus this machine's. */
  readonly aheadMs: number;
  /** The margin of error, since the clock was read at an unknown moment of the round trip. */
  readonly uncertainMs: number;
}

/** etcd warns about a larger skew. */
const SKEW_MAX_MS = 1000;
const FIX = "enable NTP on every machine (`timedatectl set-ntp true`, or chrony)";

export function judgeClocks(readings: readonly ClockSample[]): readonly Finding[] {
  const wrong = readings.filter(({ aheadMs, uncertainMs }) => Math.abs(aheadMs) > SKEW_MAX_MS + uncertainMs);
  const [first] = wrong;
  if (first === undefined) return [];
  const agree = readings.every(
    ({ aheadMs, uncertainMs }) =>
      Math.abs(aheadMs - first.aheadMs) <= SKEW_MAX_MS + uncertainMs + first.uncertainMs,
  );
  if (readings.length > 1 && agree) {
    return [
      error("clock_skew", `the clock of this machine is ${distance(first, -1)} the members' clocks`, FIX),
    ];
  }
  return wrong.map((reading) =>
    error("clock_skew", `the clock of ${reading.label} is ${distance(reading, 1)} this machine's`, FIX),
  );
}

function distance({ aheadMs, uncertainMs }: ClockSample, sign: 1 | -1): string {
  const seconds = (Math.abs(aheadMs) / 1000).toFixed(uncertainMs < 100 ? 1 : 0);
  return `${seconds} s ${aheadMs * sign > 0 ? "ahead of" : "behind"}`;
}
