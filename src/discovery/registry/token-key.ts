/** Both stores file a generated token under the hash in its DNS label, so that one entry serves both kinds of lookup. */

import { HASHED_LABEL_PREFIX } from "#wire/signed/messages.ts";
import { hashedLabelOf } from "../rules/dns-label.ts";

/** A custom token is its own key. So is a minted token that was stored before labels were hashed, which callers must try next. */
export function keyOfToken(token: string): string {
  const label = hashedLabelOf(token);
  return label === undefined ? token : keyOfLabel(label);
}

/** No token ends with a slash, so a client cannot create or request a token that is another token's key. */
export function keyOfLabel(label: string): string {
  return `${label.slice(HASHED_LABEL_PREFIX.length)}/`;
}
