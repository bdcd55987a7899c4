/**
 * Opens the console of a service without `--admin-key` to the person at its terminal. Other users of the machine can
 * connect too, so the link has a secret code. A code works once, because a browser keeps it in its history.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { digestOf } from "./key-file.ts";

/** 192 random bits cannot be guessed, so attempts need no limit, with which another user could lock the operator out. */
const SECRET_BYTES = 24;

export class SignInLink {
  /** Stands for the name of an admin key in sessions and in the log. */
  readonly keyName = "terminal";
  /** Signs the sessions, which therefore end with the process. It is never shown. */
  readonly key = createSecret();
  #code = createSecret();

  /** The path and query of the link that works now. Never log it. */
  get path(): string {
    return `/admin/sign-in?code=${this.#code}`;
  }

  /** Returns whether the code is the current one, and then replaces it. */
  redeem(code: string): boolean {
    if (!timingSafeEqual(digestOf(code), digestOf(this.#code))) return false;
    this.#code = createSecret();
    return true;
  }

  /** See `KeyFile.digestsOf`. */
  digestsOf(name: string): readonly Buffer[] {
    return name === this.keyName ? [digestOf(this.key)] : [];
  }
}

function createSecret(): string {
  return randomBytes(SECRET_BYTES).toString("hex");
}
