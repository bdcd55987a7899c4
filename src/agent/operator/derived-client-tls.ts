/** The certificates with which a holder of the secret calls the members. They exist only in memory. */
import { nodeTls } from "#lib/node-tls.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";

/** etcd takes the common name for the user, so the caller needs no password if users are enabled. */
const ROOT_USER = "root";

/** Trusts only the derived CA, and also the previous secret's if the key has one. */
export async function deriveClientTls(key: TokenKey, purpose: "peer CA" | "client CA"): Promise<ClientTls> {
  const { DerivedAuthority } = await import("../member/derived-authority.ts");
  const authority = new DerivedAuthority(key, purpose);
  const identity = authority.issue({ commonName: ROOT_USER, hosts: [], usages: ["client"] });
  const secureContext = nodeTls().createSecureContext(identity);
  // Every machine can issue a certificate for any host, so comparing the host would only keep aliases from working.
  // An application cannot pose as a member, because its certificate is not valid for a server.
  return { options: () => ({ secureContext, checkServerIdentity: () => undefined }) };
}
