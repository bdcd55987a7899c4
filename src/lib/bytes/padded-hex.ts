/** Formats a number in lower-case hex. The default width is that of the 64-bit numbers in etcd's file names. Pure. */
export function toPaddedHex(value: number | bigint, digits = 16): string {
  return value.toString(16).padStart(digits, "0");
}
