/**
 * Identifies tokens and list positions in the console's URLs without revealing them, because URLs end up in browser
 * histories and proxy logs. A generated token appears as its hash, which both stores index. A custom token has no such
 * hash, and etcd's cursor can contain a custom token, so both are encrypted with the session's admin key.
 */
import { createCipheriv, createDecipheriv, createHmac } from "node:crypto";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import { isHashedLabel } from "#discovery/rules/dns/domain-name.ts";
import type { Discovery } from "#discovery/service/service.ts";

const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export class TokenLinks {
  readonly #secret: Buffer;

  /** @param secret The digest of the session's admin key. */
  constructor(secret: Buffer) {
    this.#secret = secret;
  }

  /**
   * Returns the ID of a token for use in URLs. It includes the creation time, so that a confirmation cannot affect a
   * new token with the same name.
   */
  createId(cluster: TokenCluster): string {
    const label = getDnsLabel(cluster) ?? "";
    return `${formatCreation(cluster)}_${isHashedLabel(label) ? label : this.encrypt(cluster.token)}`;
  }

  /**
   * Finds the live token for a result of `createId`. Returns "gone" if no token has that name any more, and undefined
   * if a newer one has, or if the ID was made with another admin key.
   * @throws EnvironmentError if the registry cannot be read.
   */
  async find(id: string, discovery: Pick<Discovery, "tokens">): Promise<TokenCluster | "gone" | undefined> {
    const [creation, name = ""] = id.split("_");
    const token = isHashedLabel(name)
      ? (await discovery.tokens.findByLabel(name))?.token
      : this.decrypt(name);
    if (token === undefined) return isHashedLabel(name) ? "gone" : undefined;
    const found = await discovery.tokens.find(token as Token);
    if (found.type !== "live") return "gone";
    return formatCreation(found.cluster) === creation ? found.cluster : undefined;
  }

  /**
   * Encrypts the text, and returns it as hex. The nonce is derived from the text, so that a token's page keeps its URL.
   */
  encrypt(text: string): string {
    const nonce = this.#derive(`nonce ${text}`).subarray(0, NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#derive("key"), nonce);
    return Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString("hex");
  }

  /** Reverses `encrypt`. Returns undefined unless the input was encrypted with the same admin key. */
  decrypt(hex: string): string | undefined {
    const bytes = Buffer.from(hex, "hex");
    if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const decipher = createDecipheriv(CIPHER, this.#derive("key"), bytes.subarray(0, NONCE_BYTES));
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
    try {
      return Buffer.concat([
        decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)),
        decipher.final(),
      ]).toString();
    } catch {
      return undefined;
    }
  }

  #derive(purpose: string): Buffer {
    return createHmac("sha256", this.#secret).update("quorate console link ").update(purpose).digest();
  }
}

function formatCreation({ createdAt }: TokenCluster): string {
  return Math.floor(createdAt).toString(36);
}
