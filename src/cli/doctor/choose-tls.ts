/** Lets one set of TLS flags stand in for another, because many clusters without a join URL have a single CA. */
import type { TlsFiles } from "#net/pki/tls.ts";

export function chooseTls(own: TlsFiles, fallback: TlsFiles): TlsFiles {
  return { ...(own.certFile === "" ? fallback : own), caFile: own.caFile || fallback.caFile };
}
