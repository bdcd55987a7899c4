/** One thing that is wrong with a cluster. Pure. */

/** An error makes the cluster degraded. Scripts see the codes in `quorate status --json`. */
const SEVERITIES = {
  "no-answer": "error",
  "not-formed": "error",
  split: "error",
  recovering: "error",
  frozen: "error",
  "no-quorum": "error",
  "quorum-unknown": "error",
  alarm: "error",
  vacancy: "error",
  silent: "error",
  orphan: "error",
  "certificate-rejected": "error",
  "certificate-expired": "error",
  "data-missing": "error",
  "data-damaged": "error",
  "start-failed": "error",
  "member-down": "error",
  "no-leader": "error",
  "health-unknown": "error",
  "lost-writes": "error",
  "cannot-report": "error",
  "backup-failed": "error",
  "backup-overdue": "error",
  "backups-off": "error",
  "port-closed": "error",
  "other-secret": "error",
  "secret-missing": "error",
  "secrets-swapped": "error",
  "less-protection": "error",
  "less-protection-allowed": "warning",
  "cannot-heal": "warning",
  "certificate-expiring": "warning",
  removed: "warning",
  left: "warning",
  "other-cluster": "warning",
  "wrong-clock": "warning",
  "near-quota": "warning",
  "cannot-make-room": "warning",
  "low-disk": "warning",
  "service-down": "warning",
} as const;

export type StatusCode = keyof typeof SEVERITIES;

export interface StatusFinding {
  readonly code: StatusCode;
  readonly severity: "error" | "warning";
  /** The name of the machine. Absent if the finding is about the whole cluster. */
  readonly machine?: string;
  readonly problem: string;
  readonly advice: string;
}

export const BOTH_JOIN_URLS =
  "the new join URL in QUORATE_JOIN_URL and the old one in QUORATE_PREVIOUS_JOIN_URL";
export const CHECK_LEARNER =
  "check that the firewall lets the voters reach the learner's peer port, and read the learner's log";
export const SEE_LOG = "see the log of `quorate join` on that machine";
export const REPAIR_BACKUPS =
  "repair that, and run `quorate backup --now`; if you change the destination or its AWS_ variables, restart `quorate join` first";

export function createFinding(code: StatusCode, problem: string, advice: string): StatusFinding {
  return { code, severity: SEVERITIES[code], problem, advice };
}
