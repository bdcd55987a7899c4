/** Why something outside of this member failed, for the log. */
import { InvariantError, messageOf } from "../../lib/errors.ts";
import { remoteAlertIn } from "../pki/tls-error.ts";

/** @throws the error itself where it is a mistake of our own: nobody goes on after one. */
export function reasonOf(error: unknown): string {
  if (error instanceof InvariantError) throw error;
  const message = messageOf(error);
  return remoteAlertIn(message) ?? message;
}
