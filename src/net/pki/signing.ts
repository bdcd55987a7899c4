/** Prepares an issuer's key for the X.509 library, which signs with WebCrypto. */
import type { KeyObject, webcrypto, X509Certificate } from "node:crypto";
import { RefusedError } from "#lib/errors.ts";

export interface Issuer {
  readonly key: KeyObject;
  readonly certificate: X509Certificate;
}

interface Algorithm {
  readonly name: string;
  readonly namedCurve?: string;
  readonly hash?: string;
}

/** The hash size matches the curve (RFC 5480 §4). */
const ALGORITHMS: Readonly<Record<string, Algorithm>> = {
  prime256v1: { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" },
  secp384r1: { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  secp521r1: { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" },
  rsa: { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
  ed25519: { name: "Ed25519" },
};

/** @throws RefusedError key_kind */
export function toSigningOptions(key: KeyObject): {
  readonly signingKey: webcrypto.CryptoKey;
  readonly signingAlgorithm: Algorithm;
} {
  const { asymmetricKeyType, asymmetricKeyDetails } = key;
  const kind = (asymmetricKeyType === "ec" ? asymmetricKeyDetails?.namedCurve : asymmetricKeyType) ?? "";
  const signingAlgorithm = ALGORITHMS[kind];
  if (signingAlgorithm === undefined)
    throw new RefusedError("key_kind", `cannot sign with a key of type ${kind}`, {
      advice: `expected one of ${Object.keys(ALGORITHMS).join(", ")}`,
    });
  return { signingKey: key.toCryptoKey(signingAlgorithm, false, ["sign"]), signingAlgorithm };
}
