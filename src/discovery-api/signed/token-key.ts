/** The secret of a signed token, and the key pair that HKDF (RFC 5869) derives from it. */
import { createPrivateKey, createPublicKey, hkdfSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { RefusedError } from "#lib/errors.ts";
import type { Envelope, SignedMessage } from "./messages.ts";
import { addChecksum } from "./secret-checksum.ts";
import { deriveTokenFromKey, PUBLIC_KEY_PREFIX, SIGNATURE_CONTEXT } from "./verify-message.ts";

/** The DER that precedes the 32 bytes of a private key (RFC 8410 §7). */
const PRIVATE_KEY_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");
const SECRET_BYTES = 32;

/** A message without its `token` field, which `TokenKey.sign` adds. */
export type Unsigned<M = SignedMessage> = M extends SignedMessage ? Omit<M, "token"> : never;

/** The secret is in a private field, so neither JSON nor `util.inspect` shows it. */
export class TokenKey {
  readonly token: string;
  /** While a cluster's secret is being replaced, the key of its previous join URL. */
  readonly previous: TokenKey | undefined;
  readonly #secret: string;
  readonly #privateKey: KeyObject;
  readonly #publicKey: string;

  /**
   * Derives the key pair and the token from a secret.
   * @param secret 64 hex digits. By default, a new secret is generated.
   * @throws RefusedError bad_secret, whose message does not quote the secret.
   */
  constructor(secret: string = addChecksum(randomBytes(SECRET_BYTES).toString("hex")), previous?: TokenKey) {
    if (secret.length !== 2 * SECRET_BYTES || !/^[0-9a-f]*$/.test(secret)) {
      const fault =
        secret.length === 2 * SECRET_BYTES
          ? "the token's secret has invalid characters"
          : `the token's secret has ${secret.length} characters`;
      throw new RefusedError(
        "bad_secret",
        `${fault}, but must be ${2 * SECRET_BYTES} lower-case hex digits`,
        { advice: "copy the whole secret again" },
      );
    }
    this.#secret = secret;
    this.previous = previous;
    const key = Buffer.concat([PRIVATE_KEY_PREFIX, this.derive("signing")]);
    this.#privateKey = createPrivateKey({ key, format: "der", type: "pkcs8" });
    const der = createPublicKey(this.#privateKey).export({ format: "der", type: "spki" });
    this.#publicKey = der.toString("hex").slice(PUBLIC_KEY_PREFIX.length);
    this.token = deriveTokenFromKey(this.#publicKey);
  }

  /** Derives a 32-byte key for one purpose. It reveals neither the secret nor the key for any other purpose. */
  derive(
    purpose: "signing" | "backup name" | "backup content" | "agent port" | "peer CA" | "client CA",
  ): Buffer {
    const secret = Buffer.from(this.#secret, "hex");
    return Buffer.from(hkdfSync("sha256", secret, "", `quorate ${purpose} key 1`, SECRET_BYTES));
  }

  /** Whether this key or its previous one belongs to any of the tokens. */
  matchesAny(tokens: readonly (string | undefined)[]): boolean {
    return tokens.includes(this.token) || this.previous?.matchesAny(tokens) === true;
  }

  sign(unsigned: Unsigned): Envelope {
    const message = JSON.stringify({ ...unsigned, token: this.token });
    const signature = sign(null, Buffer.from(SIGNATURE_CONTEXT + message), this.#privateKey);
    return { key: this.#publicKey, message, signature: signature.toString("hex") };
  }

  /** Returns the secret, to print a new join URL or to pass it to our own child process. */
  reveal(): string {
    return this.#secret;
  }
}
