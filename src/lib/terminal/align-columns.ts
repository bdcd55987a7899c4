/** Pads the cells of a table, and returns one line for each row. Pure. */
export function alignColumns(
  rows: readonly (readonly string[])[],
  isRightAligned?: (column: number) => boolean,
): string[] {
  const widths = (rows[0] ?? []).map((_, at) =>
    rows.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0),
  );
  const pad = (cell: string, at: number): string =>
    isRightAligned?.(at) ? cell.padStart(widths[at] ?? 0) : cell.padEnd(widths[at] ?? 0);
  return rows.map((row) => row.map(pad).join("  ").trimEnd());
}
