/** Reads the certificate files that a member is configured to present. */
import { X509Certificate } from "node:crypto";
import type { TlsFlags } from "#node/config/node-config.ts";
import { readCertificates } from "#wire/pki/authority.ts";

export interface OwnCertificate {
  readonly side: "client" | "peer";
  readonly file: string;
  readonly certificate: X509Certificate;
  /** The file's chain and the trusted CAs. Undefined if the member uses the system's trust store. */
  readonly authorities: readonly X509Certificate[] | undefined;
}

/** Returns nothing for a side without a certificate. @throws EnvironmentError for a file that cannot be used. */
export function askCertificate(
  side: "client" | "peer",
  { certFile: file, trustedCaFile }: TlsFlags,
): readonly OwnCertificate[] {
  const [certificate, ...chain] = file === "" ? [] : readCertificates(file);
  if (certificate === undefined) return [];
  const authorities = trustedCaFile === "" ? undefined : [...chain, ...readCertificates(trustedCaFile)];
  return [{ side, file, certificate, authorities }];
}
