/** Parses PEM certificates and keys, and checks that they match. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import type { Logger } from "pino";
import { getErrorMessage } from "#lib/errors.ts";
import { checkPem } from "./pem-file.ts";
import { readCertificateFile, unusableFileError } from "./reloading.ts";

/** The contents of the two files, in PEM. */
export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

export interface KeyPairFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/**
 * Checks that a certificate and a key are valid and belong together.
 * @throws EnvironmentError naming the file that is invalid or does not match the other.
 */
export function checkKeyPair({ certFile, keyFile }: KeyPairFiles, pair: KeyPair, logger?: Logger): KeyPair {
  const served = parsePemCertificate(certFile, pair.cert);
  if (!served.checkPrivateKey(parsePemPrivateKey(keyFile, pair.key))) {
    throw unusableFileError(keyFile, `the key does not match the certificate in ${certFile}`);
  }
  if (logger !== undefined) warnIfOutsideValidity(certFile, served, logger);
  return pair;
}

/** Parses the first certificate of a PEM file. @throws EnvironmentError if it has no certificate. */
export function parsePemCertificate(path: string, pem: Buffer): X509Certificate {
  checkPem(path, pem, "a PEM certificate");
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw unusableFileError(path, `expected a PEM certificate: ${getErrorMessage(error)}`, error);
  }
}

/** Parses all certificates of a PEM file, in order. @throws EnvironmentError if it has no certificate. */
export function parsePemCertificates(path: string, pem: Buffer): readonly X509Certificate[] {
  const blocks = pem
    .toString("latin1")
    .match(/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END [^-]+-----/g);
  return (blocks ?? [""]).map((block) => parsePemCertificate(path, Buffer.from(block)));
}

/** Joins the lines of a subject or issuer, which Node formats as `O=Example\nCN=infra1`. */
export const formatDistinguishedName = (name: string): string => name.replaceAll("\n", ", ");

/** Compares the names and verifies the signature. It ignores the dates. */
export const isSignedBy = (certificate: X509Certificate, authority: X509Certificate): boolean =>
  certificate.checkIssued(authority) && certificate.verify(authority.publicKey);

/** Returns the CAs whose issuer is not among the certificates. */
export const listUnrooted = (certificates: readonly X509Certificate[]): X509Certificate[] =>
  certificates.filter((each) => each.ca && !certificates.some((other) => isSignedBy(each, other)));

/** Returns the name of an issuer that the chain lacks, or undefined if the chain reaches its root. */
export function findMissingIssuer(certificates: readonly X509Certificate[]): string | undefined {
  const [top] = listUnrooted(certificates);
  return top && formatDistinguishedName(top.issuer);
}

/** Parses a PEM private key. @throws EnvironmentError if the file has no key, or the key needs a passphrase. */
export function parsePemPrivateKey(path: string, pem: Buffer): ReturnType<typeof createPrivateKey> {
  checkPem(path, pem, "a PEM private key without a passphrase");
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw unusableFileError(
      path,
      `expected a PEM private key without a passphrase: ${getErrorMessage(error)}`,
      error,
    );
  }
}

/** Invalid dates only cause a warning, because our clock may be wrong and some clients do not verify. */
function warnIfOutsideValidity(
  certFile: string,
  { validFromDate, validToDate }: X509Certificate,
  logger: Logger,
): void {
  const now = Date.now();
  if (now >= validFromDate.getTime() && now <= validToDate.getTime()) return;
  logger.warn(
    {
      "cert-file": certFile,
      "not-before": validFromDate.toISOString(),
      "not-after": validToDate.toISOString(),
    },
    "the certificate has expired or is not yet valid; renew it or check the clock",
  );
}

/** Reads all certificates of a PEM file. @throws EnvironmentError */
export function readCertificates(path: string): readonly X509Certificate[] {
  return parsePemCertificates(path, readCertificateFile(path));
}
