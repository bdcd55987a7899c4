/** One try at a recovery or a restore. Only the chosen machine decides whether it commits or aborts. Pure. */

import * as v from "valibot";
import type { InferReadonly } from "#lib/schema.ts";
import { CONTACT } from "../contact.ts";
import { ATTEMPT_ID, BACKUP_NAME, GENERATION, ID, IDS, PROBLEM_FIELDS, PROSE } from "../schemas.ts";

export const ATTEMPT = v.object({
  /** 32 random hex digits. They are also the new cluster's `--initial-cluster-token`. */
  id: ATTEMPT_ID,
  generation: GENERATION,
  /**
   * The ID that the new cluster will have. With it, a later recovery can fence that cluster without knowing whether it
   * was ever created.
   */
  clusterId: ID,
  chosen: CONTACT,
  /** The IDs of the clusters that it is going to replace. */
  replaces: IDS,
  /**
   * The command that repeats the attempt. For a restore it has the exact time or revision, because `latest` may soon mean
   * another state.
   */
  command: PROSE,
  /** The command as the operator typed it, such as `restore --time latest`. Never suggest this one in advice. */
  typedCommand: v.optional(PROSE),
  /** The name of the backup that it starts from. */
  backup: v.optional(BACKUP_NAME),
});
export type Attempt = InferReadonly<typeof ATTEMPT>;

/** An attempt that a machine has recorded, and whose outcome it does not know. The machine is frozen meanwhile. */
export const OPEN_ATTEMPT = v.object({
  ...ATTEMPT.entries,
  /** Whether this disk is the chosen machine's. */
  isOwn: v.boolean(),
});
export type OpenAttempt = InferReadonly<typeof OPEN_ATTEMPT>;

export const ABORTED_ATTEMPT = v.object({ ...PROBLEM_FIELDS, id: ATTEMPT_ID });

export const ATTEMPT_STEPS = ["check", "freeze", "back-up", "build"] as const;
export type AttemptStep = (typeof ATTEMPT_STEPS)[number];

/** Whether `a` supersedes `b`. */
export function isHigher(
  a: Pick<Attempt, "id" | "generation">,
  b: Pick<Attempt, "id" | "generation">,
): boolean {
  return a.generation === b.generation ? a.id > b.id : a.generation > b.generation;
}
