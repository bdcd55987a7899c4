/** The TLS flags of the commands that are clients of a discovery service. */

import { UsageError } from "../lib/errors.ts";
import { type Flag, formerly, text } from "../lib/flags/flags.ts";
import type { TlsFiles } from "../wire/net/http-client.ts";

type TlsFlagName = "cacert" | "cert" | "key";

export const TLS_FLAGS: Readonly<Record<TlsFlagName, Flag<string>>> = {
  cacert: formerly(
    "ca-file",
    text("CA bundle to verify the service with, instead of the system's (PEM)", "", "FILE"),
  ),
  cert: sharedWithServe(
    "cert-file",
    text("client certificate, for a service with --client-cert-auth (PEM)", "", "FILE"),
  ),
  key: sharedWithServe("key-file", text("private key for --cert (PEM)", "", "FILE")),
};

/** In the service's own environment, QUORATE_CERT_FILE and QUORATE_KEY_FILE name the server's files. */
function sharedWithServe(formerName: string, flag: Flag<string>): Flag<string> {
  return { ...flag, formerName, formerVariableUnless: "QUORATE_LISTEN_HTTP" };
}

/** @throws UsageError if only one of certificate and key is set. */
export function clientTls({ cacert, cert, key }: Readonly<Record<TlsFlagName, string>>): TlsFiles {
  if ((cert === "") !== (key === "")) throw new UsageError("--cert and --key must be set together");
  return { caFile: cacert, certFile: cert, keyFile: key };
}
