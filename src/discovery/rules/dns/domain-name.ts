/** The rules for host names and domains, and the forms of DNS labels (see dns-label.ts). Pure. */
import { HASHED_LABEL_PREFIX, MINTED_TOKEN } from "#discovery-api/messages/protocol.ts";
import type { Token } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";

/** The longest name, without its trailing dot (RFC 1035 §2.3.4). */
export const DOMAIN_LENGTH_MAX = 253;

/** Clients choose the hosts, and each label adds to the work for an answer. No real host comes near this limit. */
export const HOST_LABELS_MAX = 32;

/** `client.DOMAIN` has the addresses of all members, for programs that take one host name. */
export const CLIENT_LABEL = "client";

/** RFC 1123 §2.1, plus the underscore, which is common in container networks. */
const LABEL = /^\w(?:[\w-]{0,61}\w)?$/;
const HOST_LABEL = /[a-zA-Z\d](?:[a-zA-Z\d-]{0,61}[a-zA-Z\d])?/.source;
const ONE_HOST_LABEL = new RegExp(`^${HOST_LABEL}$`);
const HOST_LABELS = new RegExp(`^${HOST_LABEL}(?:\\.${HOST_LABEL})*$`);
const CUSTOM_FOLDER = "discovery/";
const HASHED_LABEL = new RegExp(`^${HASHED_LABEL_PREFIX}[0-9a-f]{32}$`);

/** Returns whether the text is a host name label, in any case (RFC 1123 §2.1). */
export function isHostLabel(label: string): boolean {
  return ONE_HOST_LABEL.test(label);
}

/** Returns whether `isHostLabel` is true for every label of a name. */
export function hasOnlyHostLabels(name: string): boolean {
  return HOST_LABELS.test(name);
}

/** Returns a name in lower case without its trailing dot, or undefined if it is invalid. Underscores are allowed. */
export function normalizeDnsName(text: string): string | undefined {
  const name = text.replace(/\.$/, "");
  const isValid = name.length <= DOMAIN_LENGTH_MAX && name.split(".").every((label) => LABEL.test(label));
  // Change the case last, because that would turn the Kelvin sign into an ASCII k.
  return isValid ? name.toLowerCase() : undefined;
}

/** Like `normalizeDnsName`, but rejects a mistyped IP address: no top-level domain is all digits (RFC 3696 §2). */
export function normalizeHostName(text: string): string | undefined {
  const name = normalizeDnsName(text);
  return name === undefined || /(?:^|\.)\d+$/.test(name) ? undefined : name;
}

/** Checks only the form of the text. The token need not exist. */
export function isMintedToken(text: string): text is Token {
  return MINTED_TOKEN.test(text);
}

/** Normalises a domain that a cluster wants to own. Returns undefined if it is invalid or has only one label. */
export function normalizeDomain(text: string): string | undefined {
  const domain = normalizeHostName(text);
  return domain?.includes(".") === true && !domain.includes("_") ? domain : undefined;
}

/** Returns whether `domain` is `parent` or a subdomain of it. Both must be normalised. */
export function isWithin(domain: string, parent: string): boolean {
  const dotAt = domain.length - parent.length - 1;
  return dotAt < 0 ? domain === parent : domain[dotAt] === "." && domain.endsWith(parent);
}

/** Returns whether a lower-case label has the form that `computeHashedLabel` reserves. No token has this form. */
export function isHashedLabel(label: string): boolean {
  return HASHED_LABEL.test(label);
}

/**
 * Returns LABEL for the custom token `discovery/LABEL`. The label is not hashed, because a hash would not protect a
 * name that can be guessed. The token has no label if LABEL contains upper case or looks generated, because it could
 * then take another token's name.
 */
export function getCustomLabel(token: Token): string | undefined {
  const label = token.startsWith(CUSTOM_FOLDER) ? token.slice(CUSTOM_FOLDER.length) : "";
  const isReserved = isMintedToken(label) || isHashedLabel(label);
  return isHostLabel(label) && label === label.toLowerCase() && !isReserved ? label : undefined;
}

/** For a lower-case label that is not a hash, returns the only token that can have this label. */
export function plainLabelToToken(label: string): Token | undefined {
  if (isMintedToken(label)) return label;
  return isHostLabel(label) ? ((CUSTOM_FOLDER + label) as Token) : undefined;
}

/**
 * Checks a domain, and returns it in normalised form.
 * @throws RefusedError bad_domain, domain_not_allowed.
 */
export function checkDomain(allowedDomains: readonly string[], text: string): string {
  const domain = normalizeDomain(text);
  if (domain === undefined)
    return rejectRequest(
      "bad_domain",
      `${JSON.stringify(text)} is not a domain: expected a name such as "example.com"`,
      {
        advice: /[^ -~]/.test(text) ? "write an international name in its ASCII form, with xn--" : undefined,
      },
    );
  // In a zone that holds both tokens and domains, a domain with a hashed label would add records to another cluster's
  // name.
  if (domain.split(".").some(isHashedLabel))
    rejectRequest("bad_domain", `${domain} has the form of a token's own DNS name: choose another domain`);
  if (allowedDomains.some((allowed) => isWithin(domain, allowed))) return domain;
  const allowed = allowedDomains.length === 0 ? "none" : allowedDomains.join(", ");
  return rejectRequest("domain_not_allowed", `the domain ${domain} is not allowed (allowed: ${allowed})`, {
    advice: "the operator can allow it with --dns-allow-domain",
  });
}
