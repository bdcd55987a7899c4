/**
 * Tables with centered headings and right-aligned, wrapped cells. Source: etcd
 * `etcdctl/ctlv3/command/printer_table.go`; github.com/olekukonko/tablewriter. Pure.
 */
import type { Formatters } from "../results.ts";
import { ROWS } from "../rows.ts";

/** Longer cells are wrapped at spaces. */
const CELL_WIDTH = 30;

export const TABLE: Formatters = {
  memberList: (result) => table(ROWS.memberList.headings, ROWS.memberList.cells(result)),
  endpointHealth: (result) => table(ROWS.endpointHealth.headings, ROWS.endpointHealth.cells(result)),
  endpointStatus: (result) => table(ROWS.endpointStatus.headings, ROWS.endpointStatus.cells(result)),
  endpointHashKv: (result) => table(ROWS.endpointHashKv.headings, ROWS.endpointHashKv.cells(result)),
  endpointStatus36: (result) => table(ROWS.endpointStatus36.headings, ROWS.endpointStatus36.cells(result)),
  endpointHashKv36: (result) => table(ROWS.endpointHashKv36.headings, ROWS.endpointHashKv36.cells(result)),
  snapshotStatus: (result) => table(ROWS.snapshotStatus.headings, ROWS.snapshotStatus.cells(result)),
};

function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const broken = rows.map((row) => row.map(wrapped));
  const widths = headings.map((heading, at) =>
    Math.max(heading.length, ...broken.flatMap((row) => (row[at] ?? []).map(({ length }) => length))),
  );
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const centered = headings.map((heading, at) => {
    const width = widths[at] ?? 0;
    return heading.padStart(heading.length + Math.floor((width - heading.length) / 2)).padEnd(width);
  });
  const body = broken.flatMap((row) => {
    const height = Math.max(...row.map(({ length }) => length));
    return Array.from({ length: height }, (_value, y) =>
      line(row.map((cell, at) => (cell[y] ?? "").padStart(widths[at] ?? 0))),
    );
  });
  return `${[rule, line(centered), rule, ...body, rule].join("\n")}\n`;
}

/** Wraps a cell into lines of similar length by minimizing the sum of the squared unused widths. */
function wrapped(cell: string): readonly string[] {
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
