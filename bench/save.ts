/** Writes the results as JSON and as charts. Each subject has its own files, so `--only` leaves the others in place. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { chartOf } from "./chart.ts";
import type { Machine } from "./machine.ts";
import type { Report } from "./report.ts";

/** The contents of a subject's JSON file. */
export interface Figures extends Report {
  readonly machine: Machine;
  /** Whether the servers had one core, and the load generator the other. */
  readonly pinned: boolean;
  readonly seconds: number;
  readonly rounds: number;
}

/** The titles of the comparisons in the README's chart: the main jobs of the service and the node, won or lost. */
const OVERVIEW = [
  "/new, 100 connections",
  "DNS, SRV and A in equal parts, 1 cluster of three",
  "DNS, SRV and A in equal parts, 300 clusters of three",
  "v3 put of 256 B, 3 nodes, 1 client",
  "v3 put of 256 B, 3 nodes, 1000 clients",
  "v3 linearizable range, 3 nodes, 1000 clients",
  "one new node, from its start to healthy",
  "memory of one of three idle nodes",
];

/** Writes `bench-SUBJECT.json`, and `bench-SUBJECT.svg` if the subject has another server to compare with. */
export function saveSubject(folder: string, subject: string, heading: string, figures: Figures): void {
  const path = join(folder, `bench-${subject.replace("/", "-")}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${path}.json`, `${JSON.stringify(figures)}\n`);
  if (figures.comparisons.some(({ lines }) => lines.length > 1))
    writeFileSync(`${path}.svg`, chartOf(heading, conditionsOf(figures), figures.comparisons));
}

/** Draws `bench-overview.svg` from the folder's JSON files, once they have all of its comparisons. */
export function saveOverview(folder: string): void {
  const subjects = globSync("bench-*.json", { cwd: folder }).map(
    (file) => JSON.parse(readFileSync(join(folder, file), "utf8")) as Figures,
  );
  const all = subjects.flatMap((figures) => figures.comparisons.map((each) => ({ ...each, figures })));
  const chosen = OVERVIEW.flatMap((title) => all.find((each) => each.title === title) ?? []);
  const [first] = chosen;
  if (first === undefined || chosen.length < OVERVIEW.length) return;
  // A comparison lists its main rival first, and then baselines.
  const pairs = chosen.map((each) => ({ ...each, lines: each.lines.slice(0, 2) }));
  const chart = chartOf("quorate beside comparable programs", conditionsOf(first.figures), pairs);
  writeFileSync(join(folder, "bench-overview.svg"), chart);
}

function conditionsOf({ machine, pinned }: Figures): string {
  const cores = pinned ? "servers on one core" : `${machine.cores} shared cores`;
  return `${machine.date.slice(0, 10)}, ${machine.cpu}, ${cores}, Node ${machine.node}`;
}
