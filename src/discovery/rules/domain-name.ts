/** The rules for host names and domains, and the mapping between tokens and DNS labels. Pure. */
import { MINTED_TOKEN } from "#wire/discovery/minted-token.ts";
import type { Token } from "./cluster.ts";

/** The longest name, without its trailing dot (RFC 1035 §2.3.4). */
export const DOMAIN_LENGTH_MAX = 253;

/** RFC 1123 §2.1, plus the underscore, which is common in container networks. */
const LABEL = /^\w(?:[\w-]{0,61}\w)?$/;
const CUSTOM_FOLDER = "discovery/";

/** Returns whether the text is a host name label, in any case (RFC 1123 §2.1). */
export function isHostLabel(label: string): boolean {
  return LABEL.test(label) && !label.includes("_");
}

/** Returns a name in lower case without its trailing dot, or undefined if it is invalid. Underscores are allowed. */
export function normalName(text: string): string | undefined {
  const name = text.toLowerCase().replace(/\.$/, "");
  const isValid = name.length <= DOMAIN_LENGTH_MAX && name.split(".").every((label) => LABEL.test(label));
  return isValid ? name : undefined;
}

/** Like `normalName`, but rejects a mistyped IP address: no top-level domain is all digits (RFC 3696 §2). */
export function normalHostName(text: string): string | undefined {
  const name = normalName(text);
  return name === undefined || /(?:^|\.)\d+$/.test(name) ? undefined : name;
}

export function isMintedToken(text: string): text is Token {
  return MINTED_TOKEN.test(text);
}

/** Normalises a domain that a cluster wants to own. Returns undefined if it is invalid or has only one label. */
export function normalDomain(text: string): string | undefined {
  const domain = normalHostName(text);
  return domain?.includes(".") === true && !domain.includes("_") ? domain : undefined;
}

/** Returns whether `domain` is `parent` or a subdomain of it. Both must be normalised. */
export function isWithin(domain: string, parent: string): boolean {
  return domain === parent || domain.endsWith(`.${parent}`);
}

/**
 * Returns a token's DNS label: a minted token itself, or LABEL for the custom token `discovery/LABEL`. A custom name
 * has no label if it contains upper case or looks like a minted token, because it could collide with another token.
 */
export function labelOfToken(token: Token): string | undefined {
  if (MINTED_TOKEN.test(token)) return token;
  const label = token.startsWith(CUSTOM_FOLDER) ? token.slice(CUSTOM_FOLDER.length) : "";
  return isHostLabel(label) && label === label.toLowerCase() && !isMintedToken(label) ? label : undefined;
}

/** Returns a token's name in a zone. Only the service may derive it: all others ask for `?domain`. */
export function tokenDomain(token: Token, zone: string): string | undefined {
  const label = labelOfToken(token);
  return label && `${label}.${zone}`;
}

/** The inverse of `labelOfToken`, for a label in any case. */
export function tokenOfLabel(label: string): Token | undefined {
  const lower = label.toLowerCase();
  if (isMintedToken(lower)) return lower;
  return isHostLabel(lower) ? ((CUSTOM_FOLDER + lower) as Token) : undefined;
}
