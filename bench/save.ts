/** Writes the results as JSON and as charts. Each subject has its own files, so `--only` leaves the others in place. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { drawChart } from "./chart.ts";
import type { Machine } from "./machine.ts";
import { drawOverview } from "./overview.ts";
import { type Comparison, isBaseline, type Line, type Report } from "./report.ts";

/** The contents of a subject's JSON file. */
export interface Figures extends Report {
  readonly machine: Machine;
  /** Whether the servers had one core, and the load generator the other. */
  readonly pinned: boolean;
  readonly seconds: number;
  readonly rounds: number;
}

const SPEED = ["faster", "slower"] as const;

/** The README's chart shows the main jobs of the service and the node, won or lost. `title` names a saved comparison. */
const OVERVIEW = [
  {
    heading: "The discovery service",
    rows: [
      {
        title: "whole bootstraps, 32 at once, --store sqlite",
        label: "Cluster bootstraps",
        detail: "32 at once",
        rival: "discoveryserver",
        verdicts: SPEED,
      },
      {
        title: "whole bootstraps, 32 at once, --store sqlite",
        label: "Cluster bootstraps",
        detail: "32 at once",
        rival: "etcd-discovery",
        verdicts: SPEED,
      },
      {
        title: "DNS, SRV and A in equal parts, 1 cluster of three",
        label: "DNS queries",
        detail: "for one cluster",
        rival: "dnsmasq",
        verdicts: SPEED,
      },
    ],
  },
  {
    heading: "quorate node, in a cluster of three",
    rows: [
      {
        title: "v3 linearizable range, 3 nodes, 1000 clients",
        label: "Reads",
        detail: "1,000 clients",
        rival: "etcd",
        verdicts: SPEED,
      },
      {
        title: "v3 put of 256 B, 3 nodes, 1000 clients",
        label: "Writes",
        detail: "1,000 clients",
        rival: "etcd",
        verdicts: SPEED,
      },
      {
        title: "v3 put of 256 B, 3 nodes, 1 client",
        label: "Writes",
        detail: "one client",
        rival: "etcd",
        verdicts: SPEED,
      },
      {
        title: "memory of one of three idle nodes",
        label: "Memory",
        detail: "one idle member",
        rival: "etcd",
        verdicts: ["less memory", "more memory"],
      },
    ],
  },
] as const;

/** Writes `bench-SUBJECT.json`, and `bench-SUBJECT.svg` if the subject has another server to compare with. */
export function saveSubject(folder: string, subject: string, heading: string, figures: Figures): void {
  const path = join(folder, `bench-${subject.replace("/", "-")}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${path}.json`, `${JSON.stringify(figures)}\n`);
  const drawn = figures.comparisons.map(selectDrawnLines);
  if (drawn.some(({ lines }) => lines.length > 1))
    writeFileSync(`${path}.svg`, drawChart(heading, describeConditions(figures), drawn));
}

/** Draws `bench-overview.svg` from the folder's JSON files, once they have all of its comparisons. */
export function saveOverview(folder: string): void {
  const subjects = globSync("bench-*.json", { cwd: folder }).map(
    (file) => JSON.parse(readFileSync(join(folder, file), "utf8")) as Figures,
  );
  const all = subjects.flatMap((figures) =>
    figures.comparisons.map((each) => ({ ...selectDrawnLines(each), figures })),
  );
  const sections = [];
  let conditions = "";
  for (const section of OVERVIEW) {
    const rows = [];
    for (const row of section.rows) {
      const comparison = all.find(({ title }) => title === row.title);
      const [ours, ...others] = comparison?.lines ?? [];
      const theirs = others.find(({ server }) => server.split(" ", 1)[0] === row.rival);
      if (comparison === undefined || ours === undefined || theirs === undefined) return;
      rows.push({ ...row, comparison: { ...comparison, lines: [ours, theirs] } });
      conditions ||= describeConditions(comparison.figures);
    }
    sections.push({ heading: section.heading, rows });
  }
  writeFileSync(join(folder, "bench-overview.svg"), drawOverview(sections, conditions));
}

/**
 * The charts are for readers who choose between programs, so only the report and the JSON files have the baseline. The
 * same goes for discoveryserver's lone bootstrap: it takes 300 ms here, but real members would hardly notice.
 */
function selectDrawnLines(comparison: Comparison): Comparison {
  const isLoneBootstrap = comparison.title.startsWith("whole bootstraps, 1 at once");
  const isDrawn = ({ server }: Line): boolean =>
    !isBaseline(server) && !(isLoneBootstrap && server.startsWith("discoveryserver"));
  return { ...comparison, lines: comparison.lines.filter(isDrawn) };
}

function describeConditions({ machine, pinned }: Figures): string {
  const cores = pinned ? "servers on one core" : `${machine.cores} shared cores`;
  return `${machine.date.slice(0, 10)}, ${machine.cpu}, ${cores}, Node ${machine.node}`;
}
