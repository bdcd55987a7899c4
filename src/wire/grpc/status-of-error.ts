/** Turns any exception of a method into the status of its call. */
import { INTERNAL_ERROR, logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";

const INTERNAL = new RpcError(Code.internal, INTERNAL_ERROR);

/** @returns the error itself if it is an RpcError. Any other error is logged and becomes Internal. */
export function statusOfError(logger: Logger, path: string, error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  logBug(logger, path, error);
  return INTERNAL;
}
