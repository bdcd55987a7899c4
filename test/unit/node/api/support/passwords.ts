/** Starts the password hashing thread for the duration of one test. */
import { onTestFinished } from "vitest";
import { DEFAULT_COST } from "#etcd-core/state/auth/bcrypt.ts";
import { Passwords } from "#node/api/passwords.ts";

export function openPasswords(cost = DEFAULT_COST): Passwords {
  const passwords = new Passwords(cost);
  onTestFinished(() => passwords.close());
  return passwords;
}
