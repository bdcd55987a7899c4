/**
 * Request errors in the wording of etcd's client, and their exit codes. Source: etcd `client/cluster_error.go@v3.4.23`,
 * `etcdctl/ctlv2/command/error.go`.
 */
import { Failure, type FailureStyle } from "../exit.ts";

export const V2ExitCode = {
  badArguments: 1,
  badConnection: 2,
  serverError: 4,
  unhealthy: 5,
} as const;

export class RequestError extends Error {}

/** @throws RequestError if the body is not JSON. */
export function parseBody(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch (error) {
    const why = "client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint";
    throw new RequestError(why, { cause: error });
  }
}

/** One endpoint did not respond. */
export class NetworkError extends RequestError {
  /** True if the connection failed or was lost. */
  readonly isConnection: boolean;

  constructor(message: string, isConnection: boolean, options?: ErrorOptions) {
    super(message, options);
    this.isConnection = isConnection;
  }
}

/** No endpoint responded. */
export class ClusterError extends RequestError {
  readonly errors: readonly Error[];
  /** A line for each endpoint. */
  readonly detail: string;

  constructor(errors: readonly Error[]) {
    const lines = errors.map(({ message }, at) => `error #${at}: ${message}\n`);
    const all = lines.map((line) => `; ${line}`).join("");
    super(`client: etcd cluster is unavailable or misconfigured${all}`);
    this.errors = errors;
    this.detail = lines.join("");
  }
}

/** The command's total timeout has expired. */
export class DeadlineError extends RequestError {
  constructor() {
    super("context deadline exceeded");
  }
}

export function isConnectionError(error: unknown): boolean {
  if (error instanceof ClusterError) return error.errors.every(isConnectionError);
  return error instanceof DeadlineError || (error instanceof NetworkError && error.isConnection);
}

const formatError = (why: string, error?: unknown): string =>
  `Error:  ${why}${error instanceof ClusterError ? `\n${error.detail}` : ""}`;

/** Key commands fail this way. Other commands exit with 1 and print the bare message. */
export const SERVER_ERROR: FailureStyle = { exitCode: V2ExitCode.serverError, message: formatError };
export const BAD_CONNECTION: FailureStyle = { exitCode: V2ExitCode.badConnection, message: formatError };

/** @throws Failure */
export function refuse(why: string): never {
  throw new Failure(V2ExitCode.badArguments, formatError(why));
}

/** @throws Failure without the `Error:` prefix. */
export function refusePlainly(why: string): never {
  throw new Failure(V2ExitCode.badArguments, why);
}
