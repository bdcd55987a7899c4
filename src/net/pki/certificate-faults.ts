/** Finds the reasons why a certificate is rejected now or will be soon, each with a remedy. */

import type { X509Certificate } from "node:crypto";
import { toLegacyCertificate } from "#lib/node-tls.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { CertificateFaultCode } from "./certificate-fault-code.ts";
import { listCertificateNames, matchesHost } from "./certificate-names.ts";
import { EXPIRES_SOON_DAYS } from "./expiry.ts";

export interface CertificateFault {
  /** A stable identifier, such as `expired`. */
  readonly code: CertificateFaultCode;
  /** Continues a sentence that begins with the certificate: "expired on 2026-01-31". */
  readonly what: string;
  readonly fix: string;
}

export interface ExpectedUse {
  readonly now: Date;
  /** The intended use. `authority` means signing other certificates. */
  readonly usages: "authority" | readonly ("server" | "client")[];
  /** The hosts for which the certificate must be valid. */
  readonly hosts?: readonly string[];
}

const DAY_MS = 24 * 3_600_000;
/**
 * Identifies the certificates that `quorate credentials` has written and may replace. It also keeps their subject from
 * being empty, which RFC 5280 forbids for them.
 */
export const APPLICATION_ORGANIZATION = "quorate application";
const PURPOSES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_PURPOSE = "2.5.29.37.0";

/** Formats the UTC day, such as `2026-01-31`. */
export const formatUtcDay = (date: Date): string => date.toISOString().slice(0, 10);

/** Counts whole days. The result is negative for a past date. */
export const countDaysUntil = (date: Date, now: Date): number =>
  Math.floor((date.getTime() - now.getTime()) / DAY_MS);

/**
 * Whether less than a quarter of the certificate's lifetime is left. This is the check for ACME certificates, which are
 * renewed when a third is left. That can be far fewer days than `EXPIRES_SOON_DAYS`.
 */
export function isRenewalOverdue({ validFromDate, validToDate }: X509Certificate, now: Date): boolean {
  return validToDate.getTime() - now.getTime() < (validToDate.getTime() - validFromDate.getTime()) / 4;
}

/** Checks dates, usages and names, but not the issuer. */
export function findCertificateFaults(
  certificate: X509Certificate,
  { now, usages, hosts = [] }: ExpectedUse,
): readonly CertificateFault[] {
  const faults = [...findDateFaults(certificate, now)];
  if (usages === "authority") return faults;
  const has = listCertificatePurposes(certificate);
  for (const usage of usages.filter((each) => !has.includes(each))) {
    faults.push({
      code: "usage_missing",
      what: `cannot be used by a ${usage} (its extended key usage is for ${has.join(" and ") || "something else"})`,
      fix: `create a certificate with ${usage}Auth; etcd members act as both servers and clients`,
    });
  }
  for (const host of hosts.filter((each) => !matchesHost(certificate, each))) {
    const names = listCertificateNames(certificate);
    faults.push({
      code: "name_missing",
      what:
        `is not valid for ${host}: ` +
        (names.length === 0
          ? "it has no subject alternative names, and the common name is ignored"
          : `its names are ${names.join(", ")}`),
      fix: getNameAdvice(host),
    });
  }
  return faults;
}

/**
 * Says how to get a certificate for `host`. An SRV target needs a wildcard, because the discovery service names it
 * after the member's ID, which is not known yet when the certificate is created.
 */
function getNameAdvice(host: string): string {
  const domain = /^[0-9a-f]{12,16}(?:-client)?\.([\w.-]+?)\.?$/.exec(host)?.[1];
  return domain === undefined
    ? `create a certificate with ${host} in --hosts, or use a URL that matches the certificate`
    : `create a certificate for ${domain} and *.${domain}: add \`--discovery-srv ${quoteForShell(domain)}\` to \`quorate pki server\` and \`quorate pki peer\``;
}

function* findDateFaults(certificate: X509Certificate, now: Date): Generator<CertificateFault> {
  const { validFromDate, validToDate } = certificate;
  const days = countDaysUntil(validToDate, now);
  const fix =
    toLegacyCertificate(certificate).subject?.O === APPLICATION_ORGANIZATION
      ? "renew it by running `quorate credentials` again with the same --name and --dir, and restart the application"
      : "renew it (`quorate pki renew`); etcd and quorate read the new file without a restart";
  if (validFromDate > now) {
    yield {
      code: "not_yet_valid",
      what: `is not valid before ${validFromDate.toISOString()}`,
      fix: "check the clocks of this machine and of the machine that issued the certificate",
    };
  } else if (validToDate <= now) {
    yield { code: "expired", what: `expired on ${formatUtcDay(validToDate)}`, fix };
  } else if (days < EXPIRES_SOON_DAYS) {
    yield {
      code: "expires_soon",
      what: `expires on ${formatUtcDay(validToDate)}, in ${plural(days, "day")}`,
      fix,
    };
  }
}

/**
 * Returns the purposes that a certificate allows. Without the extended key usage extension, it is valid for every
 * purpose.
 */
export function listCertificatePurposes({ keyUsage }: X509Certificate): readonly ("server" | "client")[] {
  const all = ["server", "client"] as const;
  // Node's types omit that `keyUsage` can be undefined.
  const oids: readonly string[] | undefined = keyUsage;
  if (oids === undefined || oids.includes(ANY_PURPOSE)) return all;
  return all.filter((each) => oids.includes(PURPOSES[each]));
}
