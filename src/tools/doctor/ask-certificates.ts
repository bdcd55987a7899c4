/** The certificates that a node is told to show, as files. */
import { X509Certificate } from "node:crypto";
import type { TlsFlags } from "../../node/config/node-config.ts";
import { readCertificates } from "../../wire/pki/authority.ts";

export interface OwnCertificate {
  readonly side: "client" | "peer";
  readonly file: string;
  readonly certificate: X509Certificate;
  /** What stands below it in the file, and whom the node trusts; undefined where that is the machine's own list. */
  readonly authorities: readonly X509Certificate[] | undefined;
}

/** Returns nothing for a side without a certificate. @throws EnvironmentError for a file that cannot be used. */
export function askCertificate(
  side: "client" | "peer",
  { certFile: file, trustedCaFile }: TlsFlags,
): readonly OwnCertificate[] {
  const [certificate, ...below] = file === "" ? [] : readCertificates(file);
  if (certificate === undefined) return [];
  const authorities = trustedCaFile === "" ? undefined : [...below, ...readCertificates(trustedCaFile)];
  return [{ side, file, certificate, authorities }];
}
