/** Plans a recovery from the answers that builders.ts makes. */
import { assert } from "vitest";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import type { FullPlan } from "#agent/rules/recovery/confirm-plan.ts";
import { planRecovery, type RecoveryDecision } from "#agent/rules/recovery/plan-recovery.ts";
import type { RecoveryRequest, SourceId } from "#agent/rules/recovery/recovery-request.ts";
import { makeSurvey, type Silence } from "../builders.ts";

export type Machines = readonly AnsweringMachine[];

export interface PlanOptions extends Partial<RecoveryRequest> {
  readonly silence?: Silence;
  /** The source of a plan that the operator has already accepted. */
  readonly accepted?: SourceId;
}

export const OTHER_CLUSTER = {
  time: "latest",
  origin: { keys: { token: "0a", name: "0b", content: "0c" } },
} as const;

export function decide(
  machines: Machines,
  { silence, accepted, ...request }: PlanOptions = {},
): RecoveryDecision {
  return planRecovery(
    makeSurvey(machines, silence),
    { gone: [], ...request },
    accepted && { id: "7", source: accepted },
  );
}

/** Fails the test if there is an obstacle. */
export function plan(machines: Machines, options?: PlanOptions): FullPlan {
  const decision = decide(machines, options);
  assert(decision.type === "plan", `expected a plan, but got ${decision.type}`);
  return decision;
}

/** Returns `m1`, `m1 aside-1` or `m1 backup-100`. */
export function choose(machines: Machines, options?: PlanOptions): string {
  const { machine, data, backup } = plan(machines, options).source;
  return `${machine.name} ${backup?.name ?? data?.folder ?? ""}`.trim();
}

/** Runs each command that an obstacle offers, and returns the sources of their plans. */
export function followAdvice(machines: Machines, options?: PlanOptions): string[] {
  const decision = decide(machines, options);
  assert("commands" in decision, `expected a choice, but got ${decision.type}`);
  return decision.commands.map((command) => choose(machines, command));
}
