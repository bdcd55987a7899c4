/** The errors that end a command, and etcdctl's exit codes, which scripts rely on. */

/** Source: etcd `pkg/cobrautl/error.go`. */
export const ExitCode = {
  error: 1,
  badConnection: 2,
  /** Invalid input to a transaction or an interactive watch. */
  invalidInput: 3,
  /** A known flag with an unsupported value. */
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

export interface Advice {
  /** The next step for the user. */
  readonly hint?: string | undefined;
}

/**
 * Ends the command with `Error: MESSAGE` and the hint on standard error. The message is etcdctl's if it has one. It is
 * empty if the command has already printed the error.
 */
export class Failure extends Error {
  readonly exitCode: number;
  readonly hint: string | undefined;

  constructor(exitCode: number, message: string, { hint }: Advice = {}) {
    super(message);
    this.name = "Failure";
    this.exitCode = exitCode;
    this.hint = hint;
  }
}

/** @throws Failure with exit code 128. */
export function refuse(message: string, hint?: string): never {
  throw new Failure(ExitCode.badArguments, message, { hint });
}

/** Returns the command's single argument. @throws Failure with exit code 128. */
export function singleArgument(args: readonly string[], message: string, hint?: string): string {
  const [first] = args;
  return first === undefined || args.length > 1 ? refuse(message, hint) : first;
}

/** The way a command reports a failed call. */
export interface FailureStyle {
  readonly exitCode: number;
  /** Wraps the error's text, which is printed unchanged by default. */
  readonly message?: (why: string) => string;
}

/** Wraps the error of a failed call, which becomes its `cause`. */
export class CallFailure extends Error {
  readonly style: FailureStyle;

  constructor(style: FailureStyle, cause: unknown) {
    super("a call has failed", { cause });
    this.name = "CallFailure";
    this.style = style;
  }
}

/** @throws CallFailure */
export async function failingWith<T>(style: FailureStyle, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    throw new CallFailure(style, error);
  }
}
