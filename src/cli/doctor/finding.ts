/** The findings and sections of a `quorate doctor` report. Pure. */

import type { Finding as HealthFinding } from "#discovery-api/health/finding.ts";
import type { Verdict } from "#discovery-api/health/judge-cluster.ts";
import type { Problem } from "#lib/errors.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { FindingCode } from "./finding-code.ts";

export interface Finding {
  /** A stable identifier for scripts, such as `token_incomplete`. */
  readonly code: FindingCode;
  /** `warning`: it works, but is unwise. `unchecked`: a check could not be made. */
  readonly severity: "error" | "warning" | "unchecked";
  /** The problem, as a sentence without its period. */
  readonly what: string;
  /** The remedy, as a sentence without its period. Empty if `what` quotes a text that has its own advice. */
  readonly fix: string;
}

export interface ReportSection {
  readonly name:
    | "service"
    | "flags"
    | "listen"
    | "token"
    | "dns"
    | "join"
    | "proxy"
    | "peers"
    | "health"
    | "agents"
    | "disk";
  /** A summary of the observed state, which the user can compare with the intended one. */
  readonly seen: string;
  readonly findings: readonly Finding[];
  /** Whether the members or their agents have answered, so that the section has a verdict on the cluster. */
  readonly isJudged?: boolean;
  /** The machines that the token lists. Like `verdict`, this is only for `quorate status`. */
  readonly registered?: readonly { name: string; urls: readonly string[]; role: "voter" | "proxy" }[];
  readonly verdict?: Verdict | undefined;
  /** The present members of an open token's cluster, as its peers list them. */
  readonly members?: readonly PresentMember[] | undefined;
}

interface PresentMember {
  readonly name: string;
  readonly hasStarted: boolean;
  readonly answers: boolean;
}

type CreateFinding = (code: FindingCode, what: string, fix: string) => Finding;

export const error: CreateFinding = (code, what, fix) => ({ code, severity: "error", what, fix });
export const warning: CreateFinding = (code, what, fix) => ({ code, severity: "warning", what, fix });
export const unchecked: CreateFinding = (code, what, fix) => ({ code, severity: "unchecked", what, fix });

export function toDoctorFinding({ code, severity, problem, advice }: HealthFinding): Finding {
  return { code, severity, what: problem, fix: advice };
}

/** Reports one of quorate's own errors. */
export function toErrorFinding(code: FindingCode, { problem, advice }: Problem): Finding {
  return error(code, problem, advice ?? "see `quorate docs troubleshoot`");
}

/** These errors are usually the effect of another error. */
const EFFECTS: ReadonlySet<FindingCode> = new Set([
  "token_incomplete",
  "token_unreported",
  "peer_refused",
  "peer_mute",
  "no_quorum",
  "leader_changes",
]);

/** Sorts findings by importance: causes, then their effects, then the checks that were not made, then warnings. */
export function sortFindings(findings: readonly Finding[]): readonly Finding[] {
  const rank = ({ severity, code }: Finding): number =>
    ({ error: EFFECTS.has(code) ? 1 : 0, unchecked: 2, warning: 3 })[severity];
  return findings.toSorted((a, b) => rank(a) - rank(b));
}

/** Advice for a data directory that belongs to an earlier cluster. */
export const adviseMovingData = (dataDir: string): string => {
  const member = `${dataDir.replace(/\/+$/, "")}/member`;
  return `if you no longer need the data, stop the member, run \`mv ${quoteForShell(member)} ${quoteForShell(member)}.old\` (also move any --wal-dir), and restart it`;
};

/** Returns a phrase such as `2 of 3 members answer` or `the only member answers`. */
export function describeResponding(count: number, total: number, noun: string): string {
  if (total === 1) return `the only ${noun} ${count === 1 ? "answers" : "does not answer"}`;
  return `${count} of ${total} ${noun}s ${count === 1 ? "answers" : "answer"}`;
}

/** Warns about an even cluster size. */
export function* assessSize(size: number): Generator<Finding> {
  if (size < 2 || size % 2 === 1) return;
  const failures = size / 2 - 1;
  yield warning(
    "even_size",
    `${size} members tolerate ${failures === 0 ? "no failures" : plural(failures, "failure")}, the same as ${plural(size - 1, "member")}`,
    `use ${size - 1} or ${size + 1} members`,
  );
}

/** Returns the error if bad input or the environment caused it, and rethrows any other error. */
export function requireExpectedError(failure: unknown): RefusedError | EnvironmentError {
  if (failure instanceof RefusedError || failure instanceof EnvironmentError) return failure;
  throw failure;
}
