/** The log text for a network failure. */
import { getErrorMessage, InvariantError } from "#lib/errors.ts";
import { describeRemoteAlert } from "../pki/tls-error.ts";

/**
 * Returns the text to log for a network failure.
 * @throws the error itself if it is an InvariantError, which must stop the process.
 */
export function describeNetworkFailure(error: unknown): string {
  if (error instanceof InvariantError) throw error;
  const message = getErrorMessage(error);
  return describeRemoteAlert(message) ?? message;
}
