/** Reads a signed token that the service may have lost. */
import { hasCode } from "#lib/errors.ts";
import type { VerifiedState } from "./verify-state.ts";

/** Reads the token, or returns undefined if the service does not know it. @throws the other errors of `SignedToken`. */
export async function readIfKnown(token: {
  read(): Promise<VerifiedState>;
}): Promise<VerifiedState | undefined> {
  try {
    return await token.read();
  } catch (error) {
    if (hasCode(error, "token_unknown")) return undefined;
    throw error;
  }
}
