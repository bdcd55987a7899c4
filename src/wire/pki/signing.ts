/** Signing helpers for certificates and revocation lists (RFC 5280). */
import { createHash, type KeyObject, sign, type X509Certificate } from "node:crypto";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import {
  AlgorithmIdentifier,
  AuthorityKeyIdentifier,
  Certificate,
  Extension,
  id_ce_authorityKeyIdentifier,
  id_ce_subjectKeyIdentifier,
  KeyIdentifier,
  type Name,
  SubjectKeyIdentifier,
  type SubjectPublicKeyInfo,
} from "@peculiar/asn1-x509";
import { RefusedError } from "#lib/errors.ts";

export interface Issuer {
  readonly key: KeyObject;
  readonly certificate: X509Certificate;
}

/** The name and key identifier by which a signed object refers to its issuer. */
export interface IssuerIdentity {
  readonly name: Name;
  readonly keyId: ArrayBuffer;
}

/** Uses the certificate's subject key identifier, or derives one from its public key (RFC 5280 §4.2.1.2). */
export function getIssuerIdentity(issuer: X509Certificate): IssuerIdentity {
  const { subject, subjectPublicKeyInfo, extensions = [] } = parseCertificate(issuer).tbsCertificate;
  const own = extensions.find(({ extnID }) => extnID === id_ce_subjectKeyIdentifier);
  const keyId =
    own === undefined
      ? computeKeyId(subjectPublicKeyInfo)
      : AsnConvert.parse(own.extnValue.buffer, SubjectKeyIdentifier).buffer;
  return { name: subject, keyId };
}

/** Computes a key identifier by method 1 of RFC 5280 §4.2.1.2. */
export const computeKeyId = ({ subjectPublicKey }: SubjectPublicKeyInfo): ArrayBuffer =>
  toArrayBuffer(createHash("sha1").update(new Uint8Array(subjectPublicKey)).digest());

/** Identifies the signing key, because a CA may have had several keys under one name. */
export function buildAuthorityKeyExtension({ keyId }: IssuerIdentity): Extension {
  const keyIdentifier = new KeyIdentifier(keyId);
  return buildX509Extension(
    id_ce_authorityKeyIdentifier,
    false,
    new AuthorityKeyIdentifier({ keyIdentifier }),
  );
}

/** Builds an extension whose `value` is an ASN.1 object. */
export function buildX509Extension(extnID: string, critical: boolean, value: unknown): Extension {
  return new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
}

interface Algorithm {
  readonly oid: string;
  readonly hash: string | null;
}

/** The hash size matches the curve. Source: RFC 5758 §3.2, RFC 8017 §A.2.4, RFC 8410 §3. */
const ALGORITHMS: Readonly<Record<string, Algorithm>> = {
  prime256v1: { oid: "1.2.840.10045.4.3.2", hash: "sha256" },
  secp384r1: { oid: "1.2.840.10045.4.3.3", hash: "sha384" },
  secp521r1: { oid: "1.2.840.10045.4.3.4", hash: "sha512" },
  rsa: { oid: "1.2.840.113549.1.1.11", hash: "sha256" },
  ed25519: { oid: "1.3.101.112", hash: null },
};

function selectAlgorithm({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): Algorithm {
  const kind = (asymmetricKeyType === "ec" ? asymmetricKeyDetails?.namedCurve : asymmetricKeyType) ?? "";
  const found = ALGORITHMS[kind];
  if (found !== undefined) return found;
  throw new RefusedError("key_kind", `cannot sign with a key of type ${kind}`, {
    advice: `expected one of ${Object.keys(ALGORITHMS).join(", ")}`,
  });
}

/** Returns the identifier of the signature algorithm for a key. @throws RefusedError key_kind */
export function getAlgorithmIdentifier(key: KeyObject): AlgorithmIdentifier {
  const { oid: algorithm } = selectAlgorithm(key);
  return new AlgorithmIdentifier(
    key.asymmetricKeyType === "rsa" ? { algorithm, parameters: null } : { algorithm },
  );
}

/** Signs the DER form of an ASN.1 value. @throws RefusedError key_kind */
export function signAsn(value: unknown, key: KeyObject): ArrayBuffer {
  return toArrayBuffer(sign(selectAlgorithm(key).hash, new Uint8Array(AsnConvert.serialize(value)), key));
}

/** Encodes an ASN.1 object as PEM (RFC 7468). */
export function encodePem(label: string, value: unknown): string {
  const base64 = Buffer.from(AsnConvert.serialize(value)).toString("base64");
  return `-----BEGIN ${label}-----\n${base64.replaceAll(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

export const parseCertificate = ({ raw }: X509Certificate): Certificate =>
  AsnConvert.parse(toArrayBuffer(raw), Certificate);

/** Copies bytes into their own ArrayBuffer, as the ASN.1 library requires. */
export const toArrayBuffer = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;
