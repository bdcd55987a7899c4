/** One try at a recovery or a restore. Only the chosen machine decides whether it commits or aborts. Pure. */
import type { Problem } from "#lib/errors.ts";
import type { Contact } from "../contact.ts";

export interface Attempt {
  /** 32 random hex digits. They are also the new cluster's `--initial-cluster-token`. */
  readonly id: string;
  readonly generation: number;
  /**
   * The ID that the new cluster will have. With it, a later recovery can fence that cluster without knowing whether it
   * was ever created.
   */
  readonly clusterId: string;
  readonly chosen: Contact;
  /** The IDs of the clusters that it is going to replace. */
  readonly replaces: readonly string[];
  /**
   * The command that repeats the attempt. For a restore it has the exact time or revision, because `latest` may soon mean
   * another state.
   */
  readonly command: string;
  /** The command as the operator typed it, such as `restore --time latest`. Never suggest this one in advice. */
  readonly typedCommand?: string | undefined;
  /** The name of the backup that it starts from. */
  readonly backup?: string | undefined;
}

/** An attempt that a machine has recorded, and whose outcome it does not know. The machine is frozen meanwhile. */
export interface OpenAttempt extends Attempt {
  /** Whether this disk is the chosen machine's. */
  readonly isOwn: boolean;
}

export interface AbortedAttempt extends Problem {
  readonly id: string;
}

export const ATTEMPT_STEPS = ["check", "freeze", "back-up", "build"] as const;
export type AttemptStep = (typeof ATTEMPT_STEPS)[number];

/** Whether `a` supersedes `b`. */
export function isHigher(
  a: Pick<Attempt, "id" | "generation">,
  b: Pick<Attempt, "id" | "generation">,
): boolean {
  return a.generation === b.generation ? a.id > b.id : a.generation > b.generation;
}
