/** The TLS flags of the commands that are clients of a discovery service. */

import { UsageError } from "../lib/errors.ts";
import { type Flag, text } from "../lib/flags/flags.ts";
import type { TlsFiles } from "../wire/net/http-client.ts";

export const TLS_FLAGS: Readonly<Record<"ca-file" | "cert-file" | "key-file", Flag<string>>> = {
  "ca-file": text(
    "authority that signed the service's certificate (PEM); without it the system's count",
    "",
    "FILE",
  ),
  "cert-file": text("client certificate, for a service with --client-cert-auth (PEM)", "", "FILE"),
  "key-file": text("its private key (PEM)", "", "FILE"),
};

/** @throws UsageError, with the given flag names, if only one of certificate and key is set. */
export function clientTls(
  values: TlsFiles,
  [certFlag, keyFlag]: readonly [string, string] = ["--cert-file", "--key-file"],
): TlsFiles {
  if ((values.certFile === "") !== (values.keyFile === ""))
    throw new UsageError(`${certFlag} and ${keyFlag} go together`);
  return values;
}
