/** Turns Stryker's JSON report into a list of the mutants that no test noticed, and a score. */

interface Position {
  readonly line: number;
  readonly column: number;
}

interface Mutant {
  readonly status: string;
  readonly statusReason?: string;
  readonly replacement: string;
  readonly location: { readonly start: Position; readonly end: Position };
}

export interface MutationReport {
  readonly files: Readonly<Record<string, { readonly source: string; readonly mutants: readonly Mutant[] }>>;
}

const LISTED: Readonly<Record<string, string>> = {
  Survived: "survived",
  NoCoverage: "not run",
  Timeout: "timeout",
};
const CODE_LENGTH_MAX = 70;

export function formatReport({ files }: MutationReport): string {
  const lines: string[] = [];
  for (const [path, { source, mutants }] of Object.entries(files)) {
    const listed = mutants
      .filter(({ status }) => status in LISTED)
      .toSorted((a, b) => a.location.start.line - b.location.start.line);
    if (listed.length === 0) continue;
    lines.push(`${path}: ${formatScore(mutants)}`);
    for (const { status, location, replacement } of listed) {
      const change = `${shorten(readOriginal(source, location))}  →  ${shorten(replacement)}`;
      lines.push(`  ${location.start.line} ${LISTED[status]}: ${change}`);
    }
  }

  const all = Object.values(files).flatMap(({ mutants }) => mutants);
  const ignored = Map.groupBy(
    all.filter(({ status }) => status === "Ignored"),
    ({ statusReason = "" }) => (statusReason.startsWith("Static") ? "run only outside tests" : statusReason),
  );
  for (const [reason, { length }] of ignored) lines.push(`Left out: ${length} (${reason})`);
  lines.push(`Score: ${formatScore(all)}`);
  return `${lines.join("\n")}\n`;
}

/** Stryker's definition: a timeout counts as detected, and a mutant that breaks the test run does not count at all. */
function formatScore(mutants: readonly Mutant[]): string {
  const count = (status: string): number => mutants.filter((mutant) => mutant.status === status).length;
  const detected = count("Killed") + count("Timeout");
  const total = detected + count("Survived") + count("NoCoverage");
  if (total === 0) return "no mutants";
  const details = `${count("Timeout")} by a timeout; ${count("RuntimeError")} more broke the test run`;
  return `${((100 * detected) / total).toFixed(1)} %, ${detected} of ${total} detected (${details})`;
}

function readOriginal(source: string, { start, end }: Mutant["location"]): string {
  const lines = source.split("\n").slice(start.line - 1, end.line);
  const lastLine = lines.pop() ?? "";
  return [...lines, lastLine.slice(0, end.column - 1)].join("\n").slice(start.column - 1);
}

function shorten(code: string): string {
  const line = code.replaceAll(/\s+/g, " ");
  return line.length > CODE_LENGTH_MAX ? `${line.slice(0, CODE_LENGTH_MAX)}…` : line;
}
