/**
 * Decides which of a founder's registrations is the current one, and which may complete the token. The service and the
 * founders must agree on this. Pure.
 */
import { isMajority } from "#lib/quorum.ts";
import type { SignedRegistration } from "./messages.ts";

type Founder = Pick<SignedRegistration, "name" | "peerUrls">;

/** Whether two founders have the same name and the same peer URLs. */
export function isSameFounder(a: Founder, b: Founder): boolean {
  return a.name === b.name && a.peerUrls.toSorted().join() === b.peerUrls.toSorted().join();
}

/**
 * Whether `stored` makes `other` obsolete: both are from the same founder, and `other` is not newer. The service
 * ignores such a registration, because anybody could replay an old one.
 */
export function supersedes(
  stored: SignedRegistration,
  other: Founder & Pick<SignedRegistration, "nonce" | "time">,
): boolean {
  const nonces = [stored.nonce, ...(stored.replaces ?? [])];
  return other.time <= stored.time && (nonces.includes(other.nonce) || isSameFounder(stored, other));
}

/**
 * Whether a founder that reaches this many others is part of a majority. Only such a founder may complete the token,
 * because no founder can correct its address after that.
 */
export function reachesMajority(reached: number, size: number): boolean {
  return isMajority(reached + 1, size);
}
