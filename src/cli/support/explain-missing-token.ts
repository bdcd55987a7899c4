/** Reads why a discovery service no longer has a token. Pure. */
import { excerpt } from "#discovery-api/client/http/excerpt.ts";

const LENGTH_MAX = 600;

/**
 * Quotes the service if it remembers when the token ended, because it then also knows whether it can be restored.
 * @param cause The text with which the service has rejected a read.
 */
export function explainMissingToken(cause: string): string | undefined {
  const isRemembered = /\bthis token (?:was \w+|expired) at /.test(cause);
  return isRemembered ? `the service says${excerpt(cause, LENGTH_MAX)}` : undefined;
}
