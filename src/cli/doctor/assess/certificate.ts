/** Checks the certificate that a server presents. */

import { needsRenewal } from "#discovery-api/health/check-machines.ts";
import type { PresentedCertificate } from "#net/client/probe-connection.ts";
import { findCertificateFaults } from "#net/pki/certificate-faults.ts";
import { formatDistinguishedName } from "#net/pki/key-pair.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";
import { error, type Finding } from "../finding.ts";

export interface CertificateInput {
  readonly shown: PresentedCertificate;
  /** The server's name in the report, such as `infra1 (https://10.0.1.11:2380)`. */
  readonly label: string;
  /** The host for which the certificate must be valid. */
  readonly host: string;
  readonly usages: readonly ("server" | "client")[];
  /** The flag that names the trusted CAs. */
  readonly trustFlag: string;
  readonly now: Date;
  /** Replaces the rule for members, for a certificate that is renewed automatically. */
  readonly isRenewalDue?: boolean;
}

/** Returns the certificate's problems, with an untrusted CA first. Their codes begin with `certificate_`. */
export function assessPresentedCertificate(input: CertificateInput): readonly Finding[] {
  const { shown, label, host, usages, trustFlag, now } = input;
  const { certificate, refusal } = shown;
  const { validFromDate, validToDate } = certificate;
  const validity = { from: validFromDate.getTime(), until: validToDate.getTime(), checkedAt: now.getTime() };
  const faults = findCertificateFaults(certificate, { now, usages, hosts: [host] })
    .filter(({ code }) => code !== "expires_soon" || (input.isRenewalDue ?? needsRenewal(validity)))
    .map(({ code, what, fix }) => error(`certificate_${code}`, `the certificate of ${label} ${what}`, fix));
  if (!isUnknownAuthority(refusal)) return faults;
  return [
    error(
      "certificate_authority",
      `the certificate of ${label} is signed by an untrusted CA, ${formatDistinguishedName(certificate.issuer)}`,
      `add that CA to the ${trustFlag} file, or issue all certificates from one CA`,
    ),
    ...faults,
  ];
}
