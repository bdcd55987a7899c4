/**
 * Charges a TLS connection for its ClientHello. OpenSSL turns lists in it, such as the names of certificate authorities,
 * into objects of up to 45 times their size, and keeps those until the connection closes. Node has no option to limit that.
 */
import type { Socket } from "node:net";
import { getBudgetAccount, getTransferredBytes } from "#lib/limits/memory-budget.ts";

const DECODED_FACTOR = 48;
/** A ClientHello with a post-quantum key fits, and is part of the fixed charge for TLS. */
const ORDINARY_HELLO_BYTES = 2048;
/** What the largest ClientHello can take, because its extensions are limited to 64 KiB (RFC 8446 §4.1.2). */
const DECODED_BYTES_MAX = 4 * 1024 * 1024;
/** A server that has sent no more than this may only have asked for another ClientHello (RFC 8446 §4.1.4). */
const RETRY_REQUEST_BYTES_MAX = 100;

/**
 * Call this right after handing the socket to the TLS server. From then on, OpenSSL reads the socket without waiting
 * for a turn. So until it has answered a ClientHello, the connection is charged for the largest one that could follow.
 */
export function chargeHello(raw: Socket): void {
  const account = getBudgetAccount(raw);
  // A node only charges the bytes that are waiting, and would take an idle client with this charge for a stalled one.
  if (account?.budget.sizes === undefined) return;
  let decodedBytes: number | undefined;
  const measure = (): number => {
    if (decodedBytes !== undefined) return decodedBytes;
    const sentBytes = getTransferredBytes(raw) - raw.bytesRead;
    if (sentBytes <= RETRY_REQUEST_BYTES_MAX) return DECODED_BYTES_MAX;
    decodedBytes = Math.max(0, raw.bytesRead - ORDINARY_HELLO_BYTES) * DECODED_FACTOR;
    return decodedBytes;
  };
  // Node passes the bytes that have already arrived to OpenSSL in a tick of its own, which comes before this one.
  process.nextTick(() => account.addMeter(measure, false).update());
}
