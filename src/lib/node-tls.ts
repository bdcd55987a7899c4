import type { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";

/** `node:tls`, loaded on first use. Loading it parses all root certificates, which a process without TLS never needs. */
export const loadNodeTls = (): typeof import("node:tls") => process.getBuiltinModule("node:tls");

/**
 * Use this instead of `X509Certificate.toLegacyObject`. If that method is what loads `node:tls`, an import cycle in Node
 * leaves `createSecureContext` undefined, and the process can never use TLS.
 */
export function toLegacyCertificate(certificate: X509Certificate): PeerCertificate {
  loadNodeTls();
  return certificate.toLegacyObject();
}
