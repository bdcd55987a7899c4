/** How a command ends when it fails: etcdctl's exit codes, which scripts look at, and what is to be done. */

/** Source: etcd `pkg/cobrautl/error.go`. */
export const ExitCode = {
  error: 1,
  badConnection: 2,
  /** What was typed into a transaction or a watch. */
  invalidInput: 3,
  /** A flag that exists, with a value that does not. */
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

export interface Advice {
  /** What to do next: a sentence or some, for a person. */
  readonly hint?: string;
}

/**
 * Ends the command: `Error: MESSAGE` and the hint on standard error. The message is etcdctl's where it has one, and empty
 * where the command has told by itself what went wrong.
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
  throw new Failure(ExitCode.badArguments, message, hint === undefined ? {} : { hint });
}

/** The argument of a command that takes one. @throws Failure with exit code 128. */
export function only(args: readonly string[], otherwise: string): string {
  const [first] = args;
  return first === undefined || args.length > 1 ? refuse(otherwise) : first;
}

/** What a failure of a call means to the command that made it. */
export interface Meaning {
  readonly exitCode: number;
  /** Around what the call has failed with; without it that alone. @param why As people are told. */
  readonly message?: (why: string, error: unknown) => string;
}

/** Thrown in the place of what a call has failed with, which is its cause. */
export class CallFailure extends Error {
  readonly meaning: Meaning;

  constructor(meaning: Meaning, cause: unknown) {
    super("a call has failed", { cause });
    this.name = "CallFailure";
    this.meaning = meaning;
  }
}

/** @throws CallFailure */
export async function failingWith<T>(meaning: Meaning, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    throw new CallFailure(meaning, error);
  }
}
