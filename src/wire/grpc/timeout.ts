/**
 * Parses `grpc-timeout`. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`; grpc-go `internal/transport/http_util.go`
 * decodeTimeout.
 */

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** The length includes the digits and the unit. */
const LENGTH_MIN = 2;
const LENGTH_MAX = 9;

/** Returns the timeout in milliseconds, or grpc-go's error message if it is invalid. */
export function parseTimeout(text: string): number | string {
  const quoted = JSON.stringify(text);
  if (text.length < LENGTH_MIN) return `transport: timeout string is too short: ${quoted}`;
  if (text.length > LENGTH_MAX) return `transport: timeout string is too long: ${quoted}`;
  const unit = UNIT_MS[text.at(-1) ?? ""];
  if (unit === undefined) return `transport: timeout unit is not recognized: ${quoted}`;
  const digits = text.slice(0, -1);
  if (!/^\d+$/.test(digits)) return `strconv.ParseUint: parsing ${JSON.stringify(digits)}: invalid syntax`;
  return Number(digits) * unit;
}
