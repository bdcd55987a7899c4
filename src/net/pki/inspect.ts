/** Describes the certificates in a file, and checks them against the key, CA and revocation list in the same folder. */

import type { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { getAuthorityFiles, isRevoked, isSelfSigned, listRevocationFiles } from "./authority.ts";
import {
  type CertificateFault,
  type ExpectedUse,
  findCertificateFaults,
  listCertificatePurposes,
} from "./certificate-faults.ts";
import { listCertificateNames } from "./certificate-names.ts";
import {
  findMissingIssuer,
  formatDistinguishedName,
  isSignedBy,
  parsePemPrivateKey,
  readCertificates,
} from "./key-pair.ts";
import { readCertificateFile } from "./reloading.ts";

export interface CertificateReport {
  readonly file: string;
  readonly subject: string;
  readonly issuer: string;
  /** The serial number in hexadecimal. */
  readonly serial: string;
  readonly usages: "authority" | readonly ("server" | "client")[];
  readonly names: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly faults: readonly CertificateFault[];
}

/** Returns a report for each certificate in a file. @throws EnvironmentError if the file contains no certificate. */
export function inspectFile(file: string, now: Date): readonly CertificateReport[] {
  const certificates = readCertificates(file);
  return certificates.map((certificate, at) => {
    const expected: ExpectedUse = { now, usages: certificate.ca ? "authority" : inferUsages(file) };
    return {
      file,
      subject: formatDistinguishedName(certificate.subject),
      issuer: formatDistinguishedName(certificate.issuer),
      serial: certificate.serialNumber.toLowerCase(),
      usages: certificate.ca ? "authority" : listCertificatePurposes(certificate),
      names: listCertificateNames(certificate),
      notBefore: certificate.validFromDate,
      notAfter: certificate.validToDate,
      faults: [
        ...findCertificateFaults(certificate, expected),
        // The other certificates are the chain, whose keys are elsewhere.
        ...(at === 0 ? [...findKeyFaults(file, certificate), ...findFolderFaults(file, certificates)] : []),
      ],
    };
  });
}

/** Infers the required usages from the file names that `quorate pki` uses. */
function inferUsages(file: string): readonly ("server" | "client")[] {
  if (/-(?:server|peer)\.pem$/.test(file)) return ["server", "client"];
  return file.endsWith("-client.pem") ? ["client"] : [];
}

function* findKeyFaults(file: string, certificate: X509Certificate): Generator<CertificateFault> {
  const keyFile = file.replace(/\.\w+$/, ".key");
  if (keyFile === file || !existsSync(keyFile)) return;
  const mode = statSync(keyFile).mode & 0o777;
  if ((mode & 0o004) !== 0) {
    yield {
      code: "key_readable",
      what: `has a world-readable key (${keyFile}, mode ${mode.toString(8)})`,
      fix: `chmod 600 ${quoteForShell(keyFile)}`,
    };
  }
  // An unreadable key probably belongs to another user, which is fine.
  if (!isReadable(keyFile)) return;
  if (!certificate.checkPrivateKey(parsePemPrivateKey(keyFile, readCertificateFile(keyFile)))) {
    yield {
      code: "key_differs",
      what: `does not match the key ${keyFile}`,
      fix: "restore the matching key, or create a new certificate",
    };
  }
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/** Checks a certificate against the `ca.pem` and `crl.der` in its folder. */
function* findFolderFaults(
  file: string,
  [certificate, ...chain]: readonly X509Certificate[],
): Generator<CertificateFault> {
  const { caFile, crlFile } = getAuthorityFiles(dirname(file));
  if (certificate === undefined) return;
  if (file === caFile) {
    const missing = findMissingIssuer([certificate, ...chain]);
    if (missing === undefined) return;
    yield {
      code: "root_missing",
      what: `was signed by ${missing}, whose certificate is not in the file, so \`quorate node\` cannot verify clients`,
      fix: `append the certificate of ${missing} to ${caFile}`,
    };
    return;
  }
  if (isRevoked({ crlFile }, certificate)) {
    yield {
      code: "revoked",
      what: `is on the revocation list, ${listRevocationFiles({ crlFile }).join(" and ")}`,
      fix: "remove this certificate and create a new one",
    };
  }
  if (!existsSync(caFile) || isSelfSigned(certificate)) return;
  const signers = [...readCertificates(caFile), ...chain];
  if (!signers.some((signer) => isSignedBy(certificate, signer))) {
    yield {
      code: "other_authority",
      what: `was signed by ${formatDistinguishedName(certificate.issuer)}, which is not in ${basename(caFile)}`,
      fix: `reissue it with this CA, or append its issuer's certificate to ${caFile}`,
    };
  }
}
