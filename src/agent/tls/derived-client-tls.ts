/** The certificates with which a holder of the secret calls the members. They exist only in memory. */
import { loadNodeTls } from "#lib/node-tls.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";

/**
 * etcd uses the certificate's common name as the user name, so the caller needs no password if authentication is
 * enabled.
 */
const ROOT_USER = "root";

/**
 * Issues a client certificate. The connection trusts only the derived CA, and the previous secret's CA if the key has
 * one.
 */
export async function deriveClientTls(key: TokenKey, purpose: "peer CA" | "client CA"): Promise<ClientTls> {
  const { DerivedAuthority } = await import("./derived-authority.ts");
  const authority = new DerivedAuthority(key, purpose);
  const identity = authority.issue({ commonName: ROOT_USER, hosts: [], usages: ["client"] });
  const secureContext = loadNodeTls().createSecureContext(identity);
  // Skip the host name check. Every machine can issue a certificate for any host, so the check would only break
  // aliases. An application still cannot pose as a member, because its certificate is not valid for a server.
  return { options: () => ({ secureContext, checkServerIdentity: () => undefined }) };
}
