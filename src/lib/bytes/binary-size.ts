/** Formats sizes in the units of flags such as `--storage-limit`. Pure. */

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"] as const;

/** Returns text such as `20 KiB`, `1.2 MiB` or `4 GiB`. */
export function formatBinarySize(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${UNITS[power]}`;
}
