/** Formats sizes like go-humanize. Pure. */

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"] as const;

/** Returns text such as `20 kB` or `1.2 MB`. */
export function formatHumanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log10(bytes) / 3));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : roundHalfToEven(value)} ${UNITS[power]}`;
}

/** Rounds like Go's `%.0f`. */
function roundHalfToEven(value: number): number {
  const below = Math.floor(value);
  return value - below === 0.5 ? below + (below % 2) : Math.round(value);
}
