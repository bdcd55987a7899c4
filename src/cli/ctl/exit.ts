/** The error that ends a command, and etcdctl's exit codes, which scripts rely on. */

import { formatGoRpcError } from "#etcd-api/proto/format-go-rpc-error.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { EnvironmentError, getErrorMessage, RefusedError } from "#lib/errors.ts";

/** Source: etcd `pkg/cobrautl/error.go`. */
export const ExitCode = {
  error: 1,
  badConnection: 2,
  /** Invalid input to a transaction or an interactive watch. */
  invalidInput: 3,
  /** A known flag with an unsupported value. */
  badFeature: 4,
  interrupted: 5,
  /** From etcdctl 2, for `cluster-health`. */
  clusterNotHealthy: 5,
  badArguments: 128,
} as const;

/**
 * Ends the command with `Error: MESSAGE` and a hint on standard error. Where etcdctl has a message for the same case,
 * use that message. An empty message means that the command has already printed the error. If `cause` is a failed call,
 * the hint is derived from it.
 */
export class CtlError extends Error {
  readonly exitCode: number;
  readonly hint: string | undefined;

  constructor(exitCode: number, message: string, hint?: string, cause?: unknown) {
    super(message, { cause });
    this.name = new.target.name;
    this.exitCode = exitCode;
    this.hint = hint;
  }
}

/** Rejects the command's arguments. @throws CtlError with exit code 128. */
export function rejectArguments(message: string, hint?: string): never {
  throw new CtlError(ExitCode.badArguments, message, hint);
}

/** Returns the command's single argument. @throws Failure with exit code 128. */
export function getSingleArgument(args: readonly string[], message: string, hint?: string): string {
  const [first] = args;
  return first === undefined || args.length > 1 ? rejectArguments(message, hint) : first;
}

/**
 * Returns a handler for `catch` that rethrows the error as a CtlError.
 * @param wrap Builds the message from the error's text.
 */
export function failWith(exitCode: number, wrap = (why: string) => why): (error: unknown) => never {
  return (error) => {
    throw error instanceof CtlError
      ? error
      : new CtlError(exitCode, wrap(formatCtlError(error)), undefined, error);
  };
}

/** Returns etcdctl's message for a failed call, or for a problem such as a full disk. Rethrows any other error. */
export function formatCtlError(error: unknown): string {
  if (error instanceof RpcError) return isKnownToGo(error) ? error.message : formatGoRpcError(error);
  if ([CtlError, EnvironmentError, RefusedError].some((kind) => error instanceof kind))
    return getErrorMessage(error);
  if (!(error instanceof Error && "syscall" in error)) throw error;
  // Node writes `ENOENT: no such file or directory, open 'x.db'`, and Go `open x.db: no such file or directory`.
  return error.message.replace(/^E[A-Z]+: (.*), (\w+) '(.*)'$/s, "$2 $3: $1");
}

/** Go's client recognizes etcd's errors by their text, and prints other errors with their code. */
function isKnownToGo({ message }: RpcError): boolean {
  if (/^context (?:canceled|deadline exceeded)$/.test(message)) return true;
  return (
    message.startsWith("etcdserver: ") && Object.values(RPC_ERRORS).some((each) => each.message === message)
  );
}
