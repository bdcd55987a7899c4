/** Checks that a message was signed with its token's key (Ed25519, RFC 8032). */
import { createHash, verify } from "node:crypto";
import { RefusedError } from "#lib/errors.ts";
import { isJsonObject } from "#lib/json-object.ts";
import type { Envelope, SignedMessage } from "./messages.ts";
import { parseMessage } from "./parse-message.ts";

/** The DER that precedes the 32 bytes of a public key (RFC 8410 §4). */
export const PUBLIC_KEY_PREFIX = "302a300506032b6570032100";
/** Precedes the text that is signed, so that a signature means nothing in another protocol. */
export const SIGNATURE_CONTEXT = "quorate signed message 1\n";

/** Returns the token that belongs to a public key, which is given as 64 hex digits. */
export function deriveTokenFromKey(publicKey: string): string {
  return createHash("sha256").update(`quorate signed token 1\n${publicKey}`).digest("hex").slice(0, 48);
}

/**
 * Verifies an envelope's signature, and parses its message.
 * @param value An untrusted envelope from another machine.
 * @returns the message, and the envelope without unknown fields.
 * @throws RefusedError bad_signature, or value_malformed if the signature is valid but the message is not.
 */
export function verifyMessage(token: string, value: unknown): { message: SignedMessage; envelope: Envelope } {
  const { key, message: text, signature } = isJsonObject(value) ? value : {};
  if (!isHex(key, 64) || !isHex(signature, 128) || typeof text !== "string")
    return rejectSignature("has no signature");
  if (deriveTokenFromKey(key) !== token) rejectSignature("is signed with the key of another token");
  const publicKey = {
    key: Buffer.from(PUBLIC_KEY_PREFIX + key, "hex"),
    format: "der",
    type: "spki",
  } as const;
  if (!verify(null, Buffer.from(SIGNATURE_CONTEXT + text), publicKey, Buffer.from(signature, "hex")))
    rejectSignature("does not match its signature");
  const message = parseMessage(text);
  if (message.token !== token) rejectSignature("is meant for another token");
  return { message, envelope: { key, message: text, signature } };
}

function isHex(value: unknown, length: number): value is string {
  return typeof value === "string" && value.length === length && /^[0-9a-f]*$/.test(value);
}

function rejectSignature(problem: string): never {
  throw new RefusedError("bad_signature", `the message ${problem}`);
}
