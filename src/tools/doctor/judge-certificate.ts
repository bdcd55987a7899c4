/** What is wrong with the certificate that a server shows. */
import type { PresentedCertificate } from "../../wire/net/probe-connection.ts";
import { certificateFaults } from "../../wire/pki/certificate-faults.ts";
import { oneLine } from "../../wire/pki/key-pair.ts";
import { error, type Finding } from "./finding.ts";

/** Codes of a chain that ends nowhere. */
export const UNKNOWN_AUTHORITY: RegExp =
  /^(?:UNABLE_TO_GET_ISSUER_CERT(?:_LOCALLY)?|UNABLE_TO_VERIFY_LEAF_SIGNATURE|DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|CERT_SIGNATURE_FAILURE)$/;

export interface CertificateQuestion {
  readonly shown: PresentedCertificate;
  /** `infra1 (https://10.0.1.11:2380)` */
  readonly who: string;
  /** What it has to be for. */
  readonly host: string;
  readonly usages: readonly ("server" | "client")[];
  /** The flag that names who is trusted. */
  readonly trustFlag: string;
  readonly now: Date;
}

export function judgeCertificate(question: CertificateQuestion): readonly Finding[] {
  const { shown, who, host, usages, trustFlag, now } = question;
  const { certificate, refusal } = shown;
  const faults = certificateFaults(certificate, { now, usages, hosts: [host] }).map(({ code, what, fix }) =>
    error(`certificate_${code}`, `the certificate of ${who} ${what}`, fix),
  );
  if (refusal === undefined || !UNKNOWN_AUTHORITY.test(refusal)) return faults;
  return [
    error(
      "certificate_authority",
      `the certificate of ${who} was signed by ${oneLine(certificate.issuer)}, whom this side does not trust`,
      `give both sides certificates of one authority, or add that authority to the file of ${trustFlag}`,
    ),
    ...faults,
  ];
}
