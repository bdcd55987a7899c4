/** A certificate and its key, as PEM files hold them: checked against each other before anything is served with them. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";
import { unusable } from "./reloading.ts";

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

export interface KeyPairFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** @throws EnvironmentError naming the file that holds something else, or does not fit the other. */
export function checkKeyPair({ certFile, keyFile }: KeyPairFiles, pair: KeyPair, logger: Logger): KeyPair {
  const served = certificateIn(certFile, pair.cert);
  if (!served.checkPrivateKey(privateKeyIn(keyFile, pair.key))) {
    throw unusable(keyFile, `this key does not belong to the certificate in ${certFile}`);
  }
  warnOfDates(certFile, served, logger);
  return pair;
}

/** The first certificate of a PEM file. @throws EnvironmentError where it holds none. */
export function certificateIn(path: string, pem: Buffer): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw unusable(path, `it holds no certificate that can be read (PEM): ${messageOf(error)}`, error);
  }
}

/** All of them, in the order of the file. @throws EnvironmentError where it holds none. */
export function certificatesIn(path: string, pem: Buffer): readonly X509Certificate[] {
  const blocks = pem
    .toString("latin1")
    .match(/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END [^-]+-----/g);
  return (blocks ?? [""]).map((block) => certificateIn(path, Buffer.from(block)));
}

/** A subject or an issuer, `O=Example\nCN=infra1` as Node has it, for a sentence. */
export const oneLine = (name: string): string => name.replaceAll("\n", ", ");

export const isSignedBy = (certificate: X509Certificate, authority: X509Certificate): boolean =>
  certificate.checkIssued(authority) && certificate.verify(authority.publicKey);

/** The authority above those of a file that the file does not have; undefined where it goes up to the root. */
export function missingIssuer(certificates: readonly X509Certificate[]): string | undefined {
  const top = certificates.find(
    (each) => each.ca && !certificates.some((authority) => isSignedBy(each, authority)),
  );
  return top && oneLine(top.issuer);
}

/** @throws EnvironmentError where the file holds none, or one that a passphrase protects. */
export function privateKeyIn(path: string, pem: Buffer): ReturnType<typeof createPrivateKey> {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw unusable(
      path,
      `it holds no private key that can be read (PEM, without a passphrase): ${messageOf(error)}`,
      error,
    );
  }
}

/** Served all the same: a client that does not check, or a clock that is wrong, is better off than with nothing. */
function warnOfDates(
  certFile: string,
  { validFromDate, validToDate }: X509Certificate,
  logger: Logger,
): void {
  const now = Date.now();
  if (now >= validFromDate.getTime() && now <= validToDate.getTime()) return;
  logger.warn("the certificate is not valid now: etcd retries for ever without saying why", {
    "cert-file": certFile,
    "not-before": validFromDate.toISOString(),
    "not-after": validToDate.toISOString(),
  });
}
