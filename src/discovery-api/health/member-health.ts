/** Judges one member by its progress, because an open port and a claim to lead prove nothing. Pure. */

/**
 * - `healthy`: it has just answered a linearizable read, and there is no CORRUPT alarm.
 * - `starting`: it does not serve yet, but is a learner, applies entries, receives a snapshot or is being defragmented.
 * - `stuck`: it runs, and neither serves nor advances, while another voter serves.
 * - `no-quorum`: it runs, and no voter serves.
 * - `failed`: its agent says that it has exited or may not start.
 * - `unreachable`: neither it nor its agent answers.
 */
export const MEMBER_HEALTHS = ["healthy", "starting", "stuck", "no-quorum", "failed", "unreachable"] as const;

export type MemberHealthWord = (typeof MEMBER_HEALTHS)[number];

/** The evidence about one member. Each caller collects it in its own way. */
export interface MemberEvidence {
  /** Whether the member or its agent answers at all. */
  readonly answers: boolean;
  /** Whether its agent says that it has exited or may not start. */
  readonly hasFailed: boolean;
  /** Whether it has just answered a linearizable read over gRPC, even with a permission error. */
  readonly serves: boolean;
  /** Whether it is a learner, is being defragmented, or has lately made progress towards serving. */
  readonly isAdvancing: boolean;
  /** Whether a CORRUPT alarm concerns it. */
  readonly isCorrupt: boolean;
}

/** @param hasQuorum Whether any voter of the cluster serves. */
export function judgeMember(evidence: MemberEvidence, hasQuorum: boolean): MemberHealthWord {
  if (evidence.hasFailed) return "failed";
  if (!evidence.answers) return "unreachable";
  if (evidence.serves && !evidence.isCorrupt) return "healthy";
  if (evidence.isAdvancing && !evidence.isCorrupt) return "starting";
  return hasQuorum ? "stuck" : "no-quorum";
}
