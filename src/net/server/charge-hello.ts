/**
 * Charges a TLS connection for its ClientHello. OpenSSL turns lists in it, such as the names of certificate authorities,
 * into objects of up to 45 times their size, and keeps those until the connection closes. Node has no option to limit that.
 */
import type { Socket } from "node:net";
import { getBudgetAccount, getSentBytes } from "#lib/limits/memory-budget.ts";
import { loadNodeTls } from "#lib/node-tls.ts";

const DECODED_FACTOR = 48;
/** A ClientHello with a post-quantum key fits, and is part of the fixed charge for TLS. */
const ORDINARY_HELLO_BYTES = 2048;
/** No ClientHello takes more than this, because its extensions are limited to 64 KiB (RFC 8446 §4.1.2). */
const DECODED_BYTES_MAX = 4 * 1024 * 1024;
/** A server that has sent no more than this may only have asked for another ClientHello (RFC 8446 §4.1.4). */
const RETRY_REQUEST_BYTES_MAX = 100;
const USUAL_GROUPS = ["X25519MLKEM768", "X25519", "P-256", "P-384", "P-521"];

/**
 * Returns the `ecdhCurve` with which a server accepts the key in any ordinary client's first ClientHello. Depending on
 * the machine, OpenSSL would otherwise ask etcd for a second one, and that charge could get a booting member evicted.
 */
export function formatUsualGroups(): string {
  return USUAL_GROUPS.filter(isSupportedGroup).join(":");
}

function isSupportedGroup(ecdhCurve: string): boolean {
  try {
    loadNodeTls().createSecureContext({ ecdhCurve, ca: [] });
    return true;
  } catch {
    return false;
  }
}

/**
 * Call this right after handing the socket to the TLS server. From then on, OpenSSL reads the socket without waiting
 * for a turn. So until it has answered a ClientHello, the connection is charged for the largest one that could follow.
 */
export function chargeHello(raw: Socket): void {
  const account = getBudgetAccount(raw);
  if (account === undefined) return;
  let decodedBytes: number | undefined;
  const measure = (): number => {
    if (decodedBytes !== undefined) return decodedBytes;
    if (getSentBytes(raw) <= RETRY_REQUEST_BYTES_MAX) return DECODED_BYTES_MAX;
    decodedBytes = Math.max(0, raw.bytesRead - ORDINARY_HELLO_BYTES) * DECODED_FACTOR;
    return decodedBytes;
  };
  // Node passes the bytes that have already arrived to OpenSSL in a tick of its own, which comes before this one.
  process.nextTick(() => account.addMeter(measure, false).update());
}
