/** A length of time as Go prints it (`time.Duration.String`): `1h2m3.5s`, `6.36s`, `250ms`, `0s`. Pure. */

const NS_PER_MS = 1_000_000n;
const NS_PER_S = 1_000_000_000n;

/** @param ms Not negative; rounded to whole nanoseconds. */
export function goDuration(ms: number): string {
  const ns = BigInt(Math.round(ms * Number(NS_PER_MS)));
  if (ns === 0n) return "0s";
  if (ns < 1_000n) return `${ns}ns`;
  if (ns < NS_PER_MS) return `${decimal(ns, 1_000n)}µs`;
  if (ns < NS_PER_S) return `${decimal(ns, NS_PER_MS)}ms`;
  const minutes = ns / (60n * NS_PER_S);
  const seconds = `${decimal(ns % (60n * NS_PER_S), NS_PER_S)}s`;
  if (minutes === 0n) return seconds;
  const hours = minutes / 60n;
  return hours === 0n ? `${minutes}m${seconds}` : `${hours}h${minutes % 60n}m${seconds}`;
}

/** `value / unit` with as many digits after the point as it has. */
function decimal(value: bigint, unit: bigint): string {
  const digits = String(unit).length - 1;
  const fraction = String(value % unit)
    .padStart(digits, "0")
    .replace(/0+$/, "");
  return fraction === "" ? `${value / unit}` : `${value / unit}.${fraction}`;
}
