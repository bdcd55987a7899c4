/** Derives etcd's `--initial-cluster-token`, which determines the IDs of a new cluster and of its founders. Pure. */
import { createHash } from "node:crypto";
import type { SignedRegistration } from "./messages.ts";

/**
 * Returns the token, followed by "-" and the first 32 hex digits of the SHA-256 of the founders' sorted nonces.
 *
 * Each nonce identifies a founder's disk. Without the nonces, a service could replay the old registrations to a founder
 * that has lost its disk, and that founder would vote again under its old member ID.
 */
export function deriveFoundingToken(
  token: string,
  founders: readonly Pick<SignedRegistration, "nonce">[],
): string {
  const nonces = founders.map(({ nonce }) => nonce).toSorted();
  const digest = createHash("sha256").update(nonces.join("")).digest("hex");
  return `${token}-${digest.slice(0, 32)}`;
}
