/**
 * The three ways things go wrong. Which one it is decides what happens next:
 * `InvariantError` is our own bug (see "Failures" in docs/architecture.md), `RefusedError` is bad or late input (nothing changed, the
 * caller is told why), `EnvironmentError` is the machine (disk, port, certificate: a message and an exit code).
 */
abstract class QuorateError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
  }
}

/** A violated invariant: a bug in quorate. It fails a request, or stops the process if the log or the store was being changed. */
export class InvariantError extends QuorateError {}

/**
 * Something a person or a program asked for cannot be done, and nothing was changed.
 * The message says what was wrong, with which value, and what to do instead.
 */
export class RefusedError extends QuorateError {
  /** Stable, for logs, metrics and tests: `size_out_of_range`, `name_taken` … */
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** A command line or environment variable that cannot be used: printed in one line, exit code 2. */
export class UsageError extends RefusedError {
  constructor(message: string, options?: ErrorOptions) {
    super("usage", message, options);
  }
}

/** The machine refuses: disk full, port in use, unreadable file. Printed in one line, exit code 1. */
export class EnvironmentError extends QuorateError {
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** What was caught, for a sentence of ours: it may be anything. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the `code` of a caught value, such as `ENOENT`, or "" if it has no textual code. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : "";
}

/** Wraps a caught value in an Error, unless it is one. */
export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}
