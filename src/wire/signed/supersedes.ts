/** Says which of a founder's registrations counts. The service and the founders must agree on it. Pure. */
import type { SignedRegistration } from "./messages.ts";

type Founder = Pick<SignedRegistration, "name" | "peerUrls">;

/** Whether two founders have the same name and the same peer URLs. */
export function isTwin(a: Founder, b: Founder): boolean {
  return a.name === b.name && a.peerUrls.toSorted().join() === b.peerUrls.toSorted().join();
}

/** Whether the service ignores `other` as long as it has `stored`, because anybody may replay an old registration. */
export function supersedes(
  stored: SignedRegistration,
  other: Founder & Pick<SignedRegistration, "nonce" | "time">,
): boolean {
  const nonces = [stored.nonce, ...(stored.replaces ?? [])];
  return other.time <= stored.time && (nonces.includes(other.nonce) || isTwin(stored, other));
}
