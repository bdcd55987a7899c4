/**
 * A certificate authority (CA) that every holder of the secret can compute. Each machine signs the CA's certificate for
 * itself, and these certificates work together because their key and subject are equal. The key never reaches a disk.
 * Import this file on demand, because the ASN.1 library is slow to load.
 */
import {
  createECDH,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from "node:crypto";
import { type CertificateRequest, issueCertificate, type ValidityPeriod } from "#wire/pki/certificate.ts";
import type { Issuer } from "#wire/pki/signing.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";

/** Every machine can derive the CA, so expiry would protect nothing, and a wrong clock could stop the cluster. */
const FOREVER: ValidityPeriod = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") };
/** SEC 2 §2.4.2. */
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
const COORDINATE_BYTES = 32;
/** Enough to tell two clusters apart, but not to find the token's page. */
const TOKEN_DIGITS = 12;

export class DerivedAuthority {
  readonly #issuer: Issuer;
  readonly #namePrefix: string;

  constructor(tokenKey: TokenKey, purpose: "peer CA") {
    this.#namePrefix = `quorate ${purpose} `;
    const key = toPrivateKey(tokenKey.derive(purpose));
    const commonName = this.#namePrefix + tokenKey.token.slice(0, TOKEN_DIGITS);
    const pem = issueCertificate({ commonName, hosts: [], usages: "authority", key }, FOREVER, "self");
    this.#issuer = { key, certificate: new X509Certificate(pem) };
  }

  /** Returns a new key, its certificate and the CA's certificate, in PEM. */
  issue(request: Omit<CertificateRequest, "key">): Readonly<Record<"ca" | "cert" | "key", string>> {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
    return {
      ca: this.#issuer.certificate.toString(),
      cert: issueCertificate({ ...request, key: privateKey }, FOREVER, this.#issuer),
      key: String(privateKey.export({ type: "pkcs8", format: "pem" })),
    };
  }

  /** Whether the certificate claims to come from another token's CA. This only explains a rejection, and proves nothing. */
  // oxlint-disable-next-line no-useless-default-assignment -- Node returns undefined for an empty name
  isFromOtherToken({ issuer = "" }: X509Certificate): boolean {
    return issuer.startsWith(`CN=${this.#namePrefix}`) && issuer !== this.#issuer.certificate.subject;
  }
}

function toPrivateKey(seed: Buffer): KeyObject {
  // A private key lies between 1 and the order minus 1, which one seed in four billion does not.
  const scalar = (BigInt(`0x${seed.toString("hex")}`) % (P256_ORDER - 1n)) + 1n;
  const bytes = Buffer.from(scalar.toString(16).padStart(2 * COORDINATE_BYTES, "0"), "hex");
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(bytes);
  const point = curve.getPublicKey().subarray(1);
  const x = point.toString("base64url", 0, COORDINATE_BYTES);
  const y = point.toString("base64url", COORDINATE_BYTES);
  return createPrivateKey({
    format: "jwk",
    key: { kty: "EC", crv: "P-256", d: bytes.toString("base64url"), x, y },
  });
}
