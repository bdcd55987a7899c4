/** Checks a token's settings. Key names have the same syntax as labels, because both appear unquoted in tables. Pure. */

import type { SettingChange } from "#discovery-api/messages/token-status.ts";
import { truncate } from "#lib/truncate.ts";
import { checkDomain, normalizeDomain } from "./dns/domain-name.ts";
import { rejectRequest } from "./rejection.ts";
import type { Rules } from "./rule-inputs.ts";
import { type TokenSettings, toParameterName } from "./settings.ts";

export const LABEL_SYNTAX = "up to 63 letters, digits and . _ / -, starting with a letter or digit";

/**
 * Applies the rules that only concern new values, and returns the settings as they are stored: DNS names are in lower
 * case, without a trailing dot. A setting whose schema says everything needs no line here.
 * @throws RefusedError bad_domain, domain_not_allowed, bad_srv_name, bad_label.
 */
export function checkSettings({ allowedDomains }: Rules, given: TokenSettings): TokenSettings {
  const { domain, srvName, label } = given;
  return {
    ...given,
    domain: domain === undefined ? undefined : checkDomain(allowedDomains, domain),
    srvName: srvName ? checkSrvName(srvName) : undefined,
    label: checkLabel(label),
  };
}

export function compareSettings(before: TokenSettings, after: TokenSettings): SettingChange[] {
  const fields = Object.keys(after) as (keyof TokenSettings)[];
  return fields
    .filter((field) => before[field] !== after[field])
    .map((field) => ({
      name: toParameterName(field),
      from: before[field]?.toString(),
      to: after[field]?.toString(),
    }));
}

/** Whether a request's `domain`, in any spelling, is the stored one. */
export function isSameDomain(stored: TokenSettings, { domain }: TokenSettings): boolean {
  return stored.domain === (domain && (normalizeDomain(domain) ?? domain));
}

/** A label has 1 to 63 letters, digits or any of `_./-`, and starts with a letter or digit. */
export function isLabel(text: string): boolean {
  return /^[A-Za-z0-9][\w./-]{0,62}$/.test(text);
}

/** Validates a label. Returns undefined if it is absent or empty. @throws RefusedError bad_label. */
export function checkLabel(given: string | undefined): string | undefined {
  if (given === undefined || given === "") return undefined;
  if (isLabel(given)) return given;
  return rejectRequest("bad_label", `label is ${JSON.stringify(truncate(given, 80))}`, {
    advice: `expected ${LABEL_SYNTAX}`,
  });
}

/**
 * Validates an SRV name, and returns it in lower case. It must fit into a DNS label after `_etcd-client-ssl-`. The name
 * `ssl` is not allowed, because it would turn the records for http into those for https.
 * @throws RefusedError bad_srv_name.
 */
export function checkSrvName(given: string): string {
  if (/^(?!ssl$)[a-z0-9][\w-]{0,45}$/i.test(given)) return given.toLowerCase();
  return rejectRequest("bad_srv_name", `srv-name is ${JSON.stringify(truncate(given, 80))}`, {
    advice: `expected up to 46 letters, digits, _ and -, and not "ssl"`,
  });
}
