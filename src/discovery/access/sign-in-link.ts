/**
 * Lets the person at the terminal sign in to the console of a service that has no `--admin-key`. Other users of the
 * machine can connect too, so the link contains a secret code. Each code works only once, because browsers keep links
 * in their history.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { hashKey } from "./key-file.ts";

/**
 * 192 random bits cannot be guessed, so attempts are not limited. A limit would let another user lock the operator out.
 */
const SECRET_BYTES = 24;

export class SignInLink {
  /** Used in place of an admin key's name in sessions and in the log. */
  readonly keyName = "terminal";
  /** Signs the sessions, which therefore end with the process. It is never shown. */
  readonly key = createSecret();
  #code = createSecret();

  /** The path and query of the link that is currently valid. Never log it. */
  get path(): string {
    return `/admin/sign-in?code=${this.#code}`;
  }

  /** Returns whether the code is valid. A valid code is replaced, so that it cannot be used again. */
  redeem(code: string): boolean {
    if (!timingSafeEqual(hashKey(code), hashKey(this.#code))) return false;
    this.#code = createSecret();
    return true;
  }

  /** See `KeySet.listKeyDigests`. */
  listKeyDigests(name: string): readonly Buffer[] {
    return name === this.keyName ? [hashKey(this.key)] : [];
  }
}

function createSecret(): string {
  return randomBytes(SECRET_BYTES).toString("hex");
}
