/** Ed25519 keys and signatures as lower-case hex. The service stores only public keys, so its backups cannot sign. */
import { createPrivateKey, createPublicKey, type KeyObject, randomBytes, sign, verify } from "node:crypto";

/** The etcd key under which a cluster keeps its report key, which thereby outlives every machine. */
export const REPORT_KEY_PATH = "/_quorate/report-key";

/** The DER that precedes the 32 bytes of a key (RFC 8410 §4 and §7). */
const PUBLIC_PREFIX = "302a300506032b6570032100";
const PRIVATE_PREFIX = "302e020100300506032b657004220420";

/** Returns a private key, for use as a report key or a founder key. */
export function newKey(): string {
  return randomBytes(32).toString("hex");
}

export function isKey(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{64}$/.test(value);
}

export function asKey(text: string | undefined): string | undefined {
  return isKey(text) ? text : undefined;
}

export function publicKeyOf(key: string): string {
  const der = createPublicKey(privateKey(key)).export({ format: "der", type: "spki" });
  return der.toString("hex").slice(PUBLIC_PREFIX.length);
}

export function signatureOf(body: string, key: string): string {
  return sign(null, Buffer.from(body), privateKey(key)).toString("hex");
}

export function isSignedBy(publicKey: string, body: string, signature: string): boolean {
  if (!/^[0-9a-f]{128}$/.test(signature)) return false;
  const key = Buffer.from(PUBLIC_PREFIX + publicKey, "hex");
  return verify(null, Buffer.from(body), { key, format: "der", type: "spki" }, Buffer.from(signature, "hex"));
}

function privateKey(key: string): KeyObject {
  return createPrivateKey({ key: Buffer.from(PRIVATE_PREFIX + key, "hex"), format: "der", type: "pkcs8" });
}
