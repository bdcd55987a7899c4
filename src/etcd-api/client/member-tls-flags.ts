/** The flags that name the TLS files for the members' client URLs. Every command uses etcdctl's names for them. Pure. */
import { UsageError } from "#lib/errors.ts";
import { type FlagValues, text } from "#lib/flags/flags.ts";

export const MEMBER_TLS_FLAGS = {
  cacert: text("CA bundle to verify the members with, instead of the system's (PEM)", "", "FILE"),
  cert: text("client certificate for the members (PEM)", "", "FILE"),
  key: text("private key for --cert (PEM)", "", "FILE"),
};

/** @throws UsageError if only one of the certificate and the key is set. */
export function getMemberTlsFiles({
  cacert,
  cert,
  key,
}: FlagValues<typeof MEMBER_TLS_FLAGS>): Record<"caFile" | "certFile" | "keyFile", string> {
  if ((cert === "") !== (key === "")) throw new UsageError("--cert and --key must be set together");
  return { caFile: cacert, certFile: cert, keyFile: key };
}
