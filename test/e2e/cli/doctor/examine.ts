/** Runs `quorate doctor` as a process and parses its findings. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";

export const QUORATE = join(import.meta.dirname, "../../../../bin/quorate");

/** Doctor binds the client port, and the default one may be in use on this machine. */
export const ANY_CLIENT_PORT: readonly string[] = [
  "--listen-client-urls=http://127.0.0.1:0",
  "--advertise-client-urls=http://127.0.0.1:0",
];

interface Report {
  readonly well: boolean;
  readonly sections: readonly {
    readonly name: string;
    readonly seen: string;
    readonly findings: readonly { readonly code: string; readonly severity: string; readonly what: string }[];
  }[];
}

export interface ExamineOptions {
  readonly place?: Place | undefined;
  readonly env?: Readonly<Record<string, string>>;
}

/** Matches a part of a finding's text, for `toEqual`. */
export const containing = (text: string): string => expect.stringContaining(text) as string;

/**
 * Runs doctor, and returns the text of each finding by its code.
 * @throws Error if the exit code contradicts the findings.
 */
export async function runDoctor(
  lab: Lab,
  args: readonly string[],
  { place, env = {} }: ExamineOptions = {},
): Promise<Readonly<Record<string, string>>> {
  // A long timeout keeps a busy test machine from causing findings.
  const argv = ["doctor", "--json", "--timeout=60s", ...args];
  const { code, output } = await lab.run(QUORATE, argv, { place, env });
  const start = output.indexOf("{");
  const failed = `quorate ${argv.join(" ")} ended with ${code}\n${output}`;
  if (start === -1) throw new Error(failed);
  const { well, sections } = JSON.parse(output.slice(start)) as Report;
  const findings = sections.flatMap((section) => section.findings);
  const isWell = findings.every(({ severity }) => severity === "warning");
  const hasError = findings.some(({ severity }) => severity === "error");
  if (well !== isWell || code !== (hasError ? 1 : 0)) throw new Error(failed);
  return Object.fromEntries(findings.map((finding) => [finding.code, finding.what]));
}

/**
 * Waits until these members have applied every committed entry. Doctor reads a member's local state, and reports a
 * member that lags for one second.
 */
export async function waitUntilCaughtUp(
  lab: Lab,
  members: readonly { readonly clientUrl: string }[],
  place?: Place,
): Promise<void> {
  const requestAll = (path: string, ...flags: readonly string[]): Promise<string> =>
    lab.ok("curl", ["-fsS", ...flags, ...members.map(({ clientUrl }) => clientUrl + path)], { place });
  await eventually("the members have applied the same entries", async () => {
    // The leader is still going to write the cluster version.
    if (/"not_decided"|"3\.0\.0"/.test(await requestAll("/version"))) return undefined;
    const statuses = await requestAll("/v3/maintenance/status", "-d{}");
    const indexes = statuses.match(/(?<="raft(?:Applied)?Index":")\d+/g) ?? [];
    return (indexes.length === 2 * members.length && new Set(indexes).size === 1) || undefined;
  });
}

/** Returns an environment that shifts a Node program's clock. */
export function shiftClock(lab: Lab, shiftMs: number): Readonly<Record<string, string>> {
  const file = join(lab.dir, `clock${shiftMs}.mjs`);
  writeFileSync(
    file,
    `const Right = Date;
globalThis.Date = class Date extends Right {
  constructor(...given) { if (given.length === 0) super(Right.now() + ${shiftMs}); else super(...given); }
  static now() { return Right.now() + ${shiftMs}; }
};\n`,
  );
  return { NODE_OPTIONS: `--import=${file}` };
}
