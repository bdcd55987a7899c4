/** Turns any exception of a method into the status of its call. */

import type { Logger } from "pino";
import { INTERNAL_ERROR, logBug } from "#lib/log/log-bug.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";

const INTERNAL = new RpcError(Code.internal, INTERNAL_ERROR);

/** Returns an RpcError as it is. Any other error is logged as a bug and becomes Internal. */
export function toRpcStatus(logger: Logger, path: string, error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  logBug(logger, path, error);
  return INTERNAL;
}
