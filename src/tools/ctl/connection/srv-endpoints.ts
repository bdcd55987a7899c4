/** Finds endpoints in a domain's SRV records (`--discovery-srv`). */

import { quoted } from "#lib/go/quote.ts";
import { clientServices } from "#wire/client/client-services.ts";

export interface SrvFlags {
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  /** Whether to accept endpoints without TLS. */
  readonly insecureDiscovery: boolean;
}

/** @returns URLs. @throws EnvironmentError srv_lookup */
export async function srvEndpoints({
  discoverySrv,
  discoverySrvName,
  insecureDiscovery,
}: SrvFlags): Promise<readonly string[]> {
  const found = await clientServices(discoverySrv, discoverySrvName);
  return found.flatMap((url) => {
    if (insecureDiscovery || url.startsWith("https:")) return [url];
    process.stderr.write(`ignoring discovered insecure endpoint ${quoted(url)}\n`);
    return [];
  });
}
