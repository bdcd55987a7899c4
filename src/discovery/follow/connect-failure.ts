/** What the failure of a connection says about the other side. */
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";

/** These say nothing about the member. */
const OWN_FAILURES = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);

/** Whether the machine has refused the connection. @throws EnvironmentError for a failure of our own. */
export function isRefusal(cause: unknown): boolean {
  // A name with several addresses fails once for each.
  const codes = (cause instanceof AggregateError ? cause.errors : [cause]).map(getErrorCode);
  const own = codes.find((code) => OWN_FAILURES.has(code));
  if (own !== undefined)
    throw new EnvironmentError("unreachable", `cannot open a connection: ${own}`, { cause });
  return codes.includes("ECONNREFUSED") && !codes.includes("ETIMEDOUT");
}
