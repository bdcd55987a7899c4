/** The log text for a network failure. */
import { getErrorMessage, InvariantError } from "#lib/errors.ts";
import { describeRemoteAlert } from "../pki/tls-error.ts";

const NODE_ADVICE = "; if the root CA is installed locally, try running Node.js with --use-system-ca";

/**
 * Returns the text to log for a network failure.
 * @throws the error itself if it is an InvariantError, which must stop the process.
 */
export function describeNetworkFailure(error: unknown): string {
  if (error instanceof InvariantError) throw error;
  // Node adds advice about its own flags, which does not apply to quorate's users.
  const message = getErrorMessage(error).replace(NODE_ADVICE, "");
  return describeRemoteAlert(message) ?? message;
}
