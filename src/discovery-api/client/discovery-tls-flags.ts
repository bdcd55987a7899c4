/**
 * The flags that name the TLS files for connecting to a discovery service. Every command uses etcd's names for them.
 * Pure.
 */
import { UsageError } from "#lib/errors.ts";
import { type FlagValues, text } from "#lib/flags/flags.ts";

export const DISCOVERY_TLS_FLAGS = {
  "discovery-cacert": text("CA bundle to verify the service with, instead of the system's (PEM)", "", "FILE"),
  "discovery-cert": text("client certificate, for a service with --client-cert-auth (PEM)", "", "FILE"),
  "discovery-key": text("private key for --discovery-cert (PEM)", "", "FILE"),
};

export type DiscoveryTlsValues = FlagValues<typeof DISCOVERY_TLS_FLAGS>;

/**
 * Returns the paths of the TLS files. A path is empty if its flag is not set.
 * @throws UsageError if only one of the certificate and the key is set.
 */
export function getDiscoveryTlsFiles(
  values: DiscoveryTlsValues,
): Record<"caFile" | "certFile" | "keyFile", string> {
  const { discoveryCacert: caFile, discoveryCert: certFile, discoveryKey: keyFile } = values;
  if ((certFile === "") !== (keyFile === ""))
    throw new UsageError("--discovery-cert and --discovery-key must be set together");
  return { caFile, certFile, keyFile };
}
