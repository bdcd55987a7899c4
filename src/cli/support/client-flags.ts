/** The shared flags of the commands that are clients of a discovery service. */

import { UsageError } from "#lib/errors.ts";
import { type FlagValues, formerly, text, withAlias } from "#lib/flags/flags.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";

export const TLS_FLAGS = {
  cacert: formerly(
    "ca-file",
    text("CA bundle to verify the service with, instead of the system's (PEM)", "", "FILE"),
  ),
  // QUORATE_CERT_FILE and QUORATE_KEY_FILE always name a server's files.
  cert: withAlias(
    "cert-file",
    text("client certificate, for a service with --client-cert-auth (PEM)", "", "FILE"),
  ),
  key: withAlias("key-file", text("private key for --cert (PEM)", "", "FILE")),
};

/** @throws UsageError if only one of certificate and key is set. */
export function clientTls({ cacert, cert, key }: FlagValues<typeof TLS_FLAGS>): TlsFiles {
  if ((cert === "") !== (key === "")) throw new UsageError("--cert and --key must be set together");
  return { caFile: cacert, certFile: cert, keyFile: key };
}
