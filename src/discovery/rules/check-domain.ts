/** Decides whether a cluster may own a domain. Pure. */
import { isHashedLabel, isWithin, normalizeDomain } from "./domain-name.ts";
import { rejectRequest } from "./rejection.ts";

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
