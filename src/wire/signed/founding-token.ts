/** Derives etcd's `--initial-cluster-token`, and so the IDs of a new cluster and its founders. Pure. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { SignedRegistration } from "./messages.ts";

/**
 * The nonces stand for the founders' disks. Without them, a service could show old partners to a founder that has lost
 * its disk, and that founder would vote again with its old member ID.
 * @returns the token, "-" and the first 32 hex digits of the SHA-256 of the sorted nonces.
 */
export function foundingToken(token: string, founders: readonly Pick<SignedRegistration, "nonce">[]): string {
  const nonces = founders.map(({ nonce }) => nonce).toSorted();
  return `${token}-${bytesToHex(sha256(utf8ToBytes(nonces.join("")))).slice(0, 32)}`;
}
