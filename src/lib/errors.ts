/**
 * The three kinds of error. `InvariantError` is a bug in quorate, `RefusedError` is invalid or late input, and
 * `EnvironmentError` is a problem with the machine. See "Failures" in docs/internals/architecture.md. Pure.
 */
import type { ErrorCode } from "./error-codes.ts";

/** What is wrong and what to do about it, as two clauses without a final period. */
export interface Problem {
  readonly problem: string;
  readonly advice?: string | undefined;
}

/** It does not extend `ErrorOptions`, because projects that compile for ES2021 or older lack that type. */
export interface AdviceOptions {
  readonly cause?: unknown;
  readonly advice?: string | undefined;
}

/**
 * Joins the problem and the advice into one message for people. Code that needs only one part should read its field
 * instead of parsing this text.
 */
export function formatProblem({ problem, advice }: Problem): string {
  return advice === undefined ? problem : `${problem}; ${advice}`;
}

/** Returns the problem and the advice of a caught value as plain data. Only quorate's own errors have advice. */
export function toProblem(error: unknown): Problem {
  if (error instanceof QuorateError) return { problem: error.problem, advice: error.advice };
  return { problem: getErrorMessage(error) };
}

abstract class QuorateError extends Error implements Problem {
  readonly problem: string;
  readonly advice: string | undefined;

  constructor(problem: string, options?: AdviceOptions) {
    super(formatProblem({ problem, advice: options?.advice }), options);
    this.problem = problem;
    this.advice = options?.advice;
    this.name = new.target.name;
  }
}

/** A violated invariant: a bug in quorate. It fails a request, or stops the process if the log or the store was being changed. */
export class InvariantError extends QuorateError {}

/** A rejected request, which changed nothing and would fail again. The message names the problem, the value and the next step. */
export class RefusedError extends QuorateError {
  /** A stable identifier for logs, metrics and tests, such as `size_out_of_range`. */
  readonly code: ErrorCode;

  constructor(code: ErrorCode, problem: string, options?: AdviceOptions) {
    super(problem, options);
    this.code = code;
  }
}

/** An invalid command line or environment variable. It is printed in one line, and the exit code is 2. */
export class UsageError extends RefusedError {
  constructor(problem: string, options?: AdviceOptions) {
    super("usage", problem, options);
  }
}

/** An unreachable server, a full disk, a port in use or the like. A retry may help. A command prints it and exits with 1. */
export class EnvironmentError extends QuorateError {
  /** A stable identifier, such as `unreachable`. */
  readonly code: ErrorCode;

  constructor(code: ErrorCode, problem: string, options?: AdviceOptions) {
    super(problem, options);
    this.code = code;
  }
}

/** Whether a caught value is invalid input or a problem with the machine, and not a bug or an abort. */
export function isExpectedError(error: unknown): error is RefusedError | EnvironmentError {
  return error instanceof RefusedError || error instanceof EnvironmentError;
}

/** A handler for `catch` that turns an expected error into undefined, and throws any other again. */
export function ignoreExpected(error: unknown): undefined {
  if (!isExpectedError(error)) throw error;
}

/**
 * Whether a caught value is an Error. `instanceof` is not enough under Jest, which gives a test its own `Error` class
 * while Node's modules keep throwing the original one.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}

/**
 * If a block fails and releasing one of its resources fails too, `using` throws a `SuppressedError`, which has neither a
 * code nor a useful message. Returns the first failure in that case, and otherwise the value itself.
 */
export function unwrapSuppressed(error: unknown): unknown {
  return error instanceof SuppressedError ? unwrapSuppressed(error.suppressed) : error;
}

/** Returns the message of a caught value, which need not be an Error. */
export function getErrorMessage(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Whether a caught value is one of quorate's errors, with this code. */
export function hasCode(error: unknown, code: ErrorCode): boolean {
  return getErrorCode(error) === code;
}

/** Returns the `code` of a system's or library's error, such as `ENOENT`, or "" if it has no textual code. */
export function getErrorCode(error: unknown): string {
  return isError(error) && "code" in error && typeof error.code === "string" ? error.code : "";
}

/** Wraps a caught value in an Error, unless it is one. */
export function toError(error: unknown): Error {
  return isError(error) ? error : new Error(String(error));
}

/** Returns the result of `work`, or the RefusedError that it throws. Any other error is a bug and passes through. */
export function catchRejection<T>(work: () => T): T | RefusedError {
  try {
    return work();
  } catch (error) {
    if (error instanceof RefusedError) return error;
    throw error;
  }
}
