/**
 * Both stores index a generated token by the hash in its DNS label, so that one entry serves lookups by token and by
 * label.
 */

import { HASHED_LABEL_PREFIX } from "#wire/signed/messages.ts";
import { computeHashedLabel } from "../rules/dns-label.ts";

/** Returns a token's key in the index. A custom token is its own key. */
export function tokenToKey(token: string): string {
  const label = computeHashedLabel(token);
  return label === undefined ? token : labelToKey(label);
}

/**
 * Returns the key for a hashed label. It ends with a slash, which no token does, so a client cannot create or request a
 * token that equals another token's key.
 */
export function labelToKey(label: string): string {
  return `${label.slice(HASHED_LABEL_PREFIX.length)}/`;
}
