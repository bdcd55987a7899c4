/** Assertions for the commands with which an operator queries the agents. */
import { expect } from "vitest";
import type { ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import type { Finished } from "#test/support/lab/lab.ts";

export interface Operator {
  /** Runs `quorate COMMAND` with the cluster's join URL. */
  operate(command: string, ...flags: readonly string[]): Promise<Finished>;
}

/** The output of `quorate status --json`. */
export type ClusterStatus = Omit<ClusterVerdict, "rows"> & { readonly machines: ClusterVerdict["rows"] };

/** The pauses between two runs of `quorate status` grow by a second each, because a run costs about that much CPU time. */
const STATUS_POLL_MS = 8000;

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

/**
 * Runs `quorate status` until `check` no longer throws, and checks its exit code. If a log line or the token's report
 * shows the same event, wait for that first, so that one run is enough.
 */
export function awaitStatus(
  operator: Operator,
  check: (status: ClusterStatus) => void,
  ...flags: readonly string[]
): Promise<ClusterStatus> {
  const read = async (): Promise<ClusterStatus> => {
    const { code, output } = await operator.operate("status", "--json", ...flags);
    const status = JSON.parse(output) as ClusterStatus;
    check(status);
    expect(code).toBe(EXIT_CODES[status.state]);
    return status;
  };
  return eventually("`quorate status` shows what the test expects", read, STATUS_POLL_MS);
}

/** Waits until `quorate status` has findings of all these kinds, or none if none are given. */
export function awaitFindings(
  operator: Operator,
  codes: readonly string[],
  ...flags: readonly string[]
): Promise<ClusterStatus> {
  const check = ({ findings }: ClusterStatus): void => {
    const found = findings
      .map(({ code }) => code)
      .filter((each) => codes.includes(each) || !SETUP_WARNINGS.includes(each));
    expect(found).toEqual(codes.length === 0 ? [] : expect.arrayContaining([...codes]));
  };
  return awaitStatus(operator, check, ...flags);
}

export async function awaitHealthy(operator: Operator, ...flags: readonly string[]): Promise<ClusterStatus> {
  const status = await awaitFindings(operator, [], ...flags);
  expect(status.state).toBe("healthy");
  return status;
}
