/**
 * The checksum in the last 8 of a secret's 64 hex digits. The token is derived from the secret, so without a checksum
 * a typo would name another token.
 */
import { createHash } from "node:crypto";
import { hasJoinSecret } from "#lib/hide-secrets.ts";

export const SECRET_DIGITS = 64;
const RANDOM_DIGITS = 56;

/** Keeps the first 56 digits, and appends the first 8 hex digits of the SHA-256 of that text. */
export function addChecksum(digits: string): string {
  const random = digits.slice(0, RANDOM_DIGITS);
  return (random + createHash("sha256").update(random).digest("hex")).slice(0, SECRET_DIGITS);
}

export function hasChecksum(secret: string): boolean {
  return addChecksum(secret) === secret;
}

/** Finds a join URL or a bare secret anywhere in the text. The checksum tells a secret from a hash of the same length. */
export function containsSecret(text: string): boolean {
  for (const [, digits = ""] of text.matchAll(/(?=([0-9a-f]{64}))/gi)) {
    if (hasChecksum(digits.toLowerCase())) return true;
  }
  return hasJoinSecret(text);
}
