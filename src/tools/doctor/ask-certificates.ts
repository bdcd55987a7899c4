/** The certificates that a node is told to show, as files. */
import { X509Certificate } from "node:crypto";
import { EnvironmentError } from "../../lib/errors.ts";
import type { TlsFlags } from "../../node/config/node-config.ts";
import { readCertificates } from "../../wire/pki/authority.ts";

export interface OwnCertificate {
  readonly side: "client" | "peer";
  readonly file: string;
  readonly certificate: X509Certificate;
  /** What stands below it in the file, and whom the node trusts; undefined where that is the machine's own list. */
  readonly authorities: readonly X509Certificate[] | undefined;
}

/** @returns a sentence instead where a file cannot be used. */
export function askCertificate(
  side: "client" | "peer",
  flags: TlsFlags,
): OwnCertificate | string | undefined {
  const { certFile: file, trustedCaFile } = flags;
  if (file === "") return undefined;
  try {
    const [certificate, ...below] = readCertificates(file);
    if (certificate === undefined) return undefined;
    const authorities = trustedCaFile === "" ? undefined : [...below, ...readCertificates(trustedCaFile)];
    return { side, file, certificate, authorities };
  } catch (failure) {
    if (failure instanceof EnvironmentError) return failure.message;
    throw failure;
  }
}
