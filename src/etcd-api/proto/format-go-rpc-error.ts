/**
 * Formats errors like grpc-go, for responses that carry one as text. Source: google.golang.org/grpc `internal/status`.
 */
import { Code, type RpcError } from "./rpc-error.ts";

/** `invalidArgument` → `InvalidArgument`: Go's names of the codes. */
const NAMES: ReadonlyMap<Code, string> = new Map(
  Object.entries(Code).map(([name, code]) => [code, `${name.charAt(0).toUpperCase()}${name.slice(1)}`]),
);

/** Returns a name such as `DeadlineExceeded`, or `Code(N)` for an unknown code. */
export function getGoCodeName(code: Code): string {
  return code === Code.ok ? "OK" : (NAMES.get(code) ?? `Code(${code})`);
}

/** Formats an error as grpc-go does, because some clients parse that text. */
export function formatGoRpcError({ code, message }: RpcError): string {
  return `rpc error: code = ${getGoCodeName(code)} desc = ${message}`;
}
