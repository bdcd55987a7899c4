/** Durations in the notation of Go's `time` package: `1h2m3.5s`, `250ms`, `0s`. Values are milliseconds. Pure. */

const NS_PER_MS = 1_000_000n;
const NS_PER_S = 1_000_000_000n;
const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};
/** Go counts nanoseconds in 64 bits. */
const DURATION_MAX_MS = 2 ** 63 / 1e6;

/** Parses a duration into milliseconds. Source: Go `time.ParseDuration`. @throws Error with Go's message. */
export function parseGoDuration(given: string): number {
  const fail = (what = "invalid"): never => {
    throw new Error(`time: ${what} duration ${JSON.stringify(given)}`);
  };
  const [, sign = "", rest = ""] = /^([+-]?)(.*)$/s.exec(given) ?? [];
  if (rest === "0") return 0;
  const parts = [...rest.matchAll(/(\d+\.?\d*|\.\d+)([^\d.]*)/gy)];
  if (rest === "" || parts.map((part) => part[0]).join("") !== rest) return fail();
  let total = 0;
  for (const [, amount, unit = ""] of parts) {
    if (unit === "") return fail("missing unit in");
    const size = Object.hasOwn(UNIT_MS, unit) ? UNIT_MS[unit] : undefined;
    if (size === undefined) return fail(`unknown unit ${JSON.stringify(unit)} in`);
    total += Number(amount) * size;
  }
  if (total >= DURATION_MAX_MS) return fail();
  return sign === "-" ? -total : total;
}

/** Formats milliseconds as a duration, rounded to whole nanoseconds. Source: Go `time.Duration.String`. */
export function formatGoDuration(ms: number): string {
  if (ms < 0) return `-${formatGoDuration(-ms)}`;
  const ns = BigInt(Math.round(ms * Number(NS_PER_MS)));
  if (ns === 0n) return "0s";
  if (ns < 1_000n) return `${ns}ns`;
  if (ns < NS_PER_MS) return `${formatDecimal(ns, 1_000n)}µs`;
  if (ns < NS_PER_S) return `${formatDecimal(ns, NS_PER_MS)}ms`;
  const minutes = ns / (60n * NS_PER_S);
  const seconds = `${formatDecimal(ns % (60n * NS_PER_S), NS_PER_S)}s`;
  if (minutes === 0n) return seconds;
  const hours = minutes / 60n;
  return hours === 0n ? `${minutes}m${seconds}` : `${hours}h${minutes % 60n}m${seconds}`;
}

/** Formats `value / unit` exactly, without trailing zeros. */
function formatDecimal(value: bigint, unit: bigint): string {
  const digits = String(unit).length - 1;
  const fraction = String(value % unit)
    .padStart(digits, "0")
    .replace(/0+$/, "");
  return fraction === "" ? `${value / unit}` : `${value / unit}.${fraction}`;
}
