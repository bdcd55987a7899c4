/**
 * Tables with centered headings and right-aligned, wrapped cells. Source: etcd
 * `etcdctl/ctlv3/command/printer_table.go`; github.com/olekukonko/tablewriter.
 */
import type { Formats } from "./formats.ts";

/** Longer cells are wrapped at spaces. */
const CELL_WIDTH = 30;

/** The left, middle and right joint of each rule, and the horizontal and vertical stroke. */
const ASCII = { top: "+++", middle: "+++", bottom: "+++", dash: "-", bar: "|" };
const BOX = { top: "┌┬┐", middle: "├┼┤", bottom: "└┴┘", dash: "─", bar: "│" };

/** A heading, and the function that fills its cell in each row. */
export type Column<T> = readonly [heading: string, cell: (row: T) => string | number | bigint | boolean];

/** The simple and the table format of a list. The simple format has a comma-separated line for each row. */
export function rowFormats<R, T>(
  getRows: (result: R) => readonly T[],
  columns: readonly Column<T>[],
): Formats<R> {
  const headings = columns.map(([heading]) => heading);
  const cells = (result: R) => getRows(result).map((row) => columns.map(([, cell]) => String(cell(row))));
  return {
    simple: (result) =>
      cells(result)
        .map((row) => `${row.join(", ")}\n`)
        .join(""),
    table: (result, { outputVersion }) =>
      draw(headings, cells(result), outputVersion === "3.7" ? BOX : ASCII),
  };
}

function draw(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
  { top, middle, bottom, dash, bar }: typeof ASCII,
): string {
  const wrappedRows = rows.map((row) => row.map(wrapCell));
  const widths = headings.map((heading, at) =>
    Math.max(heading.length, ...wrappedRows.flatMap((row) => (row[at] ?? []).map(({ length }) => length))),
  );
  const rule = ([left, joint, right]: string): string =>
    `${left}${widths.map((width) => dash.repeat(width + 2)).join(joint)}${right}`;
  const line = (cells: readonly string[]): string => `${bar} ${cells.join(` ${bar} `)} ${bar}`;
  const centered = headings.map((heading, at) => {
    const width = widths[at] ?? 0;
    return heading.padStart(heading.length + Math.floor((width - heading.length) / 2)).padEnd(width);
  });
  const body = wrappedRows.flatMap((row) => {
    const height = Math.max(...row.map(({ length }) => length));
    return Array.from({ length: height }, (_value, y) =>
      line(row.map((cell, at) => (cell[y] ?? "").padStart(widths[at] ?? 0))),
    );
  });
  return `${[rule(top), line(centered), rule(middle), ...body, rule(bottom)].join("\n")}\n`;
}

/** Wraps a cell into lines of similar length by minimizing the sum of the squared unused widths. */
function wrapCell(cell: string): readonly string[] {
  const words = cell.split(" ");
  const width = Math.max(Math.min(cell.length, CELL_WIDTH), ...words.map(({ length }) => length));
  const best: { cost: number; lines: readonly string[] }[] = Array.from({ length: words.length + 1 }, () => ({
    cost: 0,
    lines: [],
  }));
  for (let from = words.length - 1; from >= 0; from -= 1) {
    const rest = words.slice(from).join(" ");
    let found = {
      cost: rest.length <= width ? 0 : Number.POSITIVE_INFINITY,
      lines: [rest] as readonly string[],
    };
    for (let to = from + 1; to < words.length && found.cost > 0; to += 1) {
      const first = words.slice(from, to).join(" ");
      if (first.length > width) break;
      const after = best[to];
      const cost = (width - first.length) ** 2 + (after?.cost ?? 0);
      if (cost < found.cost) found = { cost, lines: [first, ...(after?.lines ?? [])] };
    }
    best[from] = found;
  }
  return best[0]?.lines ?? [];
}
