/** The log text for a network failure. */
import { InvariantError, messageOf } from "#lib/errors.ts";
import { remoteAlertIn } from "../pki/tls-error.ts";

/** @throws the error itself if it is an InvariantError, which must stop the process. */
export function failureText(error: unknown): string {
  if (error instanceof InvariantError) throw error;
  const message = messageOf(error);
  return remoteAlertIn(message) ?? message;
}
