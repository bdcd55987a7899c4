/** Starts the password hashing thread for the duration of one test. */
import { onTestFinished } from "vitest";
import { Passwords } from "#node/api/passwords.ts";
import { DEFAULT_COST } from "#node/state/auth/bcrypt.ts";

export function openPasswords(cost = DEFAULT_COST): Passwords {
  const passwords = new Passwords(cost);
  onTestFinished(() => passwords.close());
  return passwords;
}
