/**
 * Proves that a request or a response comes from a holder of the secret. A signature is valid only on the TLS connection
 * that it was made for, so it needs no clock, and can be neither replayed nor relayed.
 */
import { createHmac, hash, timingSafeEqual } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";

/**
 * `DIGEST.MAC` in hex. The header includes the body's digest, so that the receiver can check the signature before it
 * reads an untrusted body. While the secret is being replaced, a second MAC follows, and the two sides only need one
 * secret in common.
 */
export const SIGNATURE_HEADER = "quorate-signature";
/**
 * Lists the agent's tokens. It replaces the response's signature on the local socket, where file permissions decide who
 * may call.
 */
export const TOKEN_HEADER = "quorate-token";

export interface MessageHead {
  readonly method: string;
  readonly path: string;
  /** Absent in a request. */
  readonly status?: number;
}

const SIGNATURE = /^[0-9a-f]{64}(?:\.[0-9a-f]{64}){1,2}$/;
const EXPORTER_BYTES = 32;

export class Signer {
  readonly #keys: readonly Buffer[];
  readonly #binding: readonly string[];

  /** @param socket An open connection whose handshake is complete. */
  constructor(key: TokenKey, socket: TLSSocket) {
    this.#keys = [key, key.previous].flatMap((each) =>
      each === undefined ? [] : [each.derive("agent port")],
    );
    this.#binding = readChannelBinding(socket);
  }

  sign(head: MessageHead, body: string): string {
    const digest = hash("sha256", body);
    return [digest, ...this.#computeMacs(head, digest).map((mac) => mac.toString("hex"))].join(".");
  }

  /** Checks everything but the body, which `matchesBody` checks once it has been read. */
  verify(head: MessageHead, signature: string): boolean {
    if (!SIGNATURE.test(signature)) return false;
    const [digest = "", ...macs] = signature.split(".");
    const expected = this.#computeMacs(head, digest);
    return macs.some((mac) => expected.some((own) => timingSafeEqual(Buffer.from(mac, "hex"), own)));
  }

  #computeMacs({ method, path, status }: MessageHead, digest: string): readonly Buffer[] {
    const direction = status === undefined ? "request" : "response";
    const text = JSON.stringify([direction, method, path, status, digest, this.#binding]);
    return this.#keys.map((key) => createHmac("sha256", key).update(text).digest());
  }
}

export function matchesBody(signature: string, body: Buffer): boolean {
  return signature.startsWith(hash("sha256", body));
}

/** Returns values that are unique to this TLS connection and equal on both ends (RFC 9266 §2). */
function readChannelBinding(socket: TLSSocket): readonly string[] {
  const exported = socket.exportKeyingMaterial(EXPORTER_BYTES, "EXPORTER-Channel-Binding", Buffer.alloc(0));
  // In TLS 1.2, a relay can give two connections the same keys (RFC 7627 §1). Their Finished messages still differ,
  // because our client never resumes a session.
  const finished = socket.getProtocol() === "TLSv1.3" ? [] : [socket.getFinished(), socket.getPeerFinished()];
  return [exported, ...finished].map((bytes) => bytes?.toString("hex") ?? "").toSorted();
}
