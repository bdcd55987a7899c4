/**
 * What a request fails with, in the words of etcd's client, and what that means to a command. Source: etcd
 * `client/cluster_error.go@v3.4.23`, `etcdctl/ctlv2/command/error.go`.
 */
import { Failure, type Meaning } from "../exit.ts";

export const ExitCode = {
  badArguments: 1,
  badConnection: 2,
  serverError: 4,
  unhealthy: 5,
} as const;

export class RequestError extends Error {}

/** @throws RequestError for whoever is no etcd. */
export function parseBody(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch (error) {
    const why = "client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint";
    throw new RequestError(why, { cause: error });
  }
}

/** An endpoint has not answered. */
export class NetworkError extends RequestError {
  /** There was no connection, or it was lost. */
  readonly isConnection: boolean;

  constructor(message: string, isConnection: boolean, options?: ErrorOptions) {
    super(message, options);
    this.isConnection = isConnection;
  }
}

/** No endpoint has answered. */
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

/** The time for the command is up. */
export class DeadlineError extends RequestError {
  constructor() {
    super("context deadline exceeded");
  }
}

export function isConnectionError(error: unknown): boolean {
  if (error instanceof ClusterError) return error.errors.every(isConnectionError);
  return error instanceof DeadlineError || (error instanceof NetworkError && error.isConnection);
}

const told = (why: string, error?: unknown): string =>
  `Error:  ${why}${error instanceof ClusterError ? `\n${error.detail}` : ""}`;

/** Of commands for keys; others end with 1, and the bare text. */
export const SERVER_ERROR: Meaning = { exitCode: ExitCode.serverError, message: told };
export const BAD_CONNECTION: Meaning = { exitCode: ExitCode.badConnection, message: told };

/** @throws Failure */
export function refuse(why: string): never {
  throw new Failure(ExitCode.badArguments, told(why));
}

/** @throws Failure without more than the text. */
export function refusePlainly(why: string): never {
  throw new Failure(ExitCode.badArguments, why);
}
