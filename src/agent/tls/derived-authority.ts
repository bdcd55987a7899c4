/**
 * A certificate authority (CA) that every holder of the secret can compute. Each machine signs the CA's certificate for
 * itself, and these certificates work together because their key and subject are equal. The key never reaches a disk.
 * Import this file on demand, because the X.509 library is slow to load.
 */
import {
  createECDH,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from "node:crypto";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type CertificateRequest, issueCertificate, type ValidityPeriod } from "#net/pki/certificate.ts";
import type { Issuer } from "#net/pki/signing.ts";

/** Every machine can derive the CA, so expiry would protect nothing, and a wrong clock could stop the cluster. */
const FOREVER: ValidityPeriod = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") };
/** SEC 2 §2.4.2. */
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
const COORDINATE_BYTES = 32;

type Purpose = "peer CA" | "client CA";

/** Everything that one side of a connection needs, in PEM. */
export interface Identity {
  /** The CAs to trust. */
  readonly ca: string;
  /** The certificate, followed by the rest of its chain. */
  readonly cert: string;
  readonly key: string;
}

/**
 * If the key has a previous one, an identity trusts both CAs, and its chain has the new CA cross-signed by the old. It
 * therefore works with machines that know only the old secret, and with those that know only the new one.
 */
export class DerivedAuthority {
  readonly #purpose: Purpose;
  readonly #current: CertificateRequest;
  readonly #previous: CertificateRequest | undefined;

  constructor(tokenKey: TokenKey, purpose: Purpose) {
    this.#purpose = purpose;
    this.#current = describeAuthority(tokenKey, purpose);
    this.#previous = tokenKey.previous && describeAuthority(tokenKey.previous, purpose);
  }

  get publicKey(): KeyObject {
    return createPublicKey(this.#current.key);
  }

  get #trusted(): readonly CertificateRequest[] {
    return this.#previous === undefined ? [this.#current] : [this.#current, this.#previous];
  }

  /** Signs the CA's own certificate. */
  createIssuer(): Promise<Issuer> {
    return selfSign(this.#current);
  }

  /** Issues a certificate. If the request has no key, a new key is generated. */
  async issue(
    request: Omit<CertificateRequest, "key"> & { readonly key?: KeyObject },
    period = FOREVER,
  ): Promise<Identity> {
    const key = request.key ?? generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey;
    const issuer = await this.createIssuer();
    let ca = issuer.certificate.toString();
    let cert = await issueCertificate({ ...request, key }, period, issuer);
    if (this.#previous !== undefined) {
      const previous = await selfSign(this.#previous);
      ca += previous.certificate.toString();
      cert += await issueCertificate(this.#current, FOREVER, previous);
    }
    return { ca, cert, key: key.export({ type: "pkcs8", format: "pem" }) };
  }

  /** Whether `authorities` are exactly the CAs that an identity from `issue` trusts. */
  matches(authorities: readonly X509Certificate[]): boolean {
    return (
      authorities.length === this.#trusted.length &&
      this.#trusted.every(({ key }, at) => authorities[at]?.checkPrivateKey(key))
    );
  }

  /** Whether the certificate claims to come from another token's CA. This only explains a rejection, and proves nothing. */
  // oxlint-disable-next-line no-useless-default-assignment -- Node returns undefined for an empty name
  isFromOtherToken({ issuer = "" }: X509Certificate): boolean {
    return (
      issuer.startsWith(`CN=quorate ${this.#purpose} `) &&
      !this.#trusted.some(({ commonName }) => issuer === `CN=${commonName}`)
    );
  }
}

function describeAuthority(tokenKey: TokenKey, purpose: Purpose): CertificateRequest {
  const commonName = `quorate ${purpose} ${abbreviateToken(tokenKey.token)}`;
  return { commonName, hosts: [], usages: "authority", key: toPrivateKey(tokenKey.derive(purpose)) };
}

async function selfSign(request: CertificateRequest): Promise<Issuer> {
  const pem = await issueCertificate(request, FOREVER, "self");
  return { key: request.key, certificate: new X509Certificate(pem) };
}

function toPrivateKey(seed: Buffer): KeyObject {
  // A private key must lie between 1 and the order minus 1. One seed in four billion does not, so reduce it into that
  // range.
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
