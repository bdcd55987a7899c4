/** The messages between an agent and a job's child process. */
import { inspect } from "node:util";
import { BackupError } from "#backup/backup-error.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, isExpectedError, type Problem, RefusedError, toProblem } from "#lib/errors.ts";

/**
 * After an upgrade, a running agent starts the new version's jobs. Raise this number whenever an older agent's input or
 * result would be misunderstood, so that such a job fails instead.
 */
export const JOB_PROTOCOL = 2;

export const RESTART_ADVICE = "run `quorate restart`, because quorate was upgraded while `quorate join` ran";

export interface JobLimits {
  /** The job ends as soon as this process is no longer its parent. */
  readonly agentPid: number;
  /** The limit on its resident memory. */
  readonly memoryMib: number;
  /** The job ends once it has done nothing but wait for this long. */
  readonly stallMs: number;
}

export interface JobRequest extends JobLimits {
  readonly protocol: number;
  readonly name: string;
  readonly input: unknown;
  /** Whether the job may send `JobProgress`. */
  readonly wantsProgress: boolean;
}

export interface JobProgress {
  readonly type: "progress";
  readonly progress: unknown;
}

/** An error as plain data, because an Error object would lose its class and its fields between processes. */
export type JobFailure =
  | ({ readonly type: "rejected" | "failed"; readonly code: ErrorCode } & Problem)
  | ({ readonly type: "backup" } & Pick<BackupError, "action" | "reason" | "advice">);

export type JobResponse = { readonly type: "done"; readonly result: unknown } | JobFailure;

export function encodeFailure(error: unknown): JobFailure {
  if (error instanceof BackupError)
    return { type: "backup", action: error.action, reason: error.reason, advice: error.advice };
  if (isExpectedError(error))
    return {
      type: error instanceof RefusedError ? "rejected" : "failed",
      code: error.code,
      ...toProblem(error),
    };
  // Even a bug in a job must not stop the agent.
  return { type: "failed", code: "job_failed", problem: `a job of the agent has failed: ${inspect(error)}` };
}

export function decodeFailure(failure: JobFailure): Error {
  const { advice } = failure;
  if (failure.type === "backup") return new BackupError(failure.action, failure.reason, { advice });
  const Kind = failure.type === "rejected" ? RefusedError : EnvironmentError;
  return new Kind(failure.code, failure.problem, { advice });
}
