/** The thread that computes hashes, for the time of one test. */
import { onTestFinished } from "vitest";
import { type PasswordRefusals, Passwords } from "#node/api/passwords.ts";
import { DEFAULT_COST } from "#node/state/auth/bcrypt.ts";

export const REFUSALS: PasswordRefusals = {
  tooMany: () => new Error("etcdserver: too many requests"),
  stopped: () => new Error("etcdserver: server stopped"),
  noBcrypt: (message) => new Error(message),
};

export function openPasswords(cost = DEFAULT_COST): Passwords {
  const passwords = new Passwords(cost, REFUSALS);
  onTestFinished(() => passwords.close());
  return passwords;
}
