/** Assertions for the commands with which an operator queries the agents. */
import { expect } from "vitest";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import type { Finished } from "#test/support/lab/lab.ts";

export interface Operator {
  /** Runs `quorate COMMAND` with the cluster's join URL. */
  operate(command: string, ...flags: readonly string[]): Promise<Finished>;
}

/** The fields of `quorate status --json` that the tests read. */
export interface ClusterStatus {
  readonly state: string;
  readonly clusterId?: string;
  readonly machines: readonly { readonly name: string; readonly role: string; readonly health: string }[];
  readonly findings: readonly {
    readonly code: string;
    readonly severity: string;
    readonly problem: string;
    readonly advice: string;
  }[];
}

const EXIT_CODES: Readonly<Record<string, number>> = {
  healthy: 0,
  degraded: 1,
  unreachable: 1,
  forming: 3,
  down: 4,
  split: 4,
};

/** Many tests mix versions or settings on purpose, or enable users on Debian's etcd. These only count if they are awaited. */
const SETUP_WARNINGS = ["settings_differ", "versions_differ", "users_unconfined"];

/** Checks a command's exit code and output, and returns the pattern's match. */
export function expectExit({ code, output }: Finished, expected: number, pattern: RegExp): readonly string[] {
  expect({ code, output }).toEqual({ code: expected, output: expect.stringMatching(pattern) });
  return pattern.exec(output) ?? [];
}

/** Waits until `quorate status` has findings of all these kinds, or none if none are given, and checks its exit code. */
export function awaitFindings(
  operator: Operator,
  codes: readonly string[],
  ...flags: readonly string[]
): Promise<ClusterStatus> {
  const read = async (): Promise<ClusterStatus> => {
    const { code, output } = await operator.operate("status", "--json", ...flags);
    const status = JSON.parse(output) as ClusterStatus;
    const found = status.findings
      .map((finding) => finding.code)
      .filter((each) => codes.includes(each) || !SETUP_WARNINGS.includes(each));
    expect(found, `the status is ${output}`).toEqual(
      codes.length === 0 ? [] : expect.arrayContaining([...codes]),
    );
    expect(code).toBe(EXIT_CODES[status.state]);
    return status;
  };
  return eventually(`\`quorate status\` finds ${codes.join(", ") || "nothing"}`, read, SLOW_POLL_MS);
}

export async function awaitHealthy(operator: Operator, ...flags: readonly string[]): Promise<ClusterStatus> {
  const status = await awaitFindings(operator, [], ...flags);
  expect(status.state).toBe("healthy");
  return status;
}
