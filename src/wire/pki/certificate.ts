/** Creates certificates with the names and usages that etcd requires (RFC 5280 §4). Node can only read them. */
import { createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { AsnConvert } from "@peculiar/asn1-schema";
import {
  AttributeTypeAndValue,
  AttributeValue,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  Extensions,
  GeneralName,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
  id_ce_subjectKeyIdentifier,
  id_kp_clientAuth,
  id_kp_serverAuth,
  KeyUsage,
  KeyUsageFlags,
  Name,
  RelativeDistinguishedName,
  SubjectAlternativeName,
  SubjectKeyIdentifier,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
} from "@peculiar/asn1-x509";
import { createRenewalSerial, createSerial } from "./serial-number.ts";
import {
  buildAuthorityKeyExtension,
  buildX509Extension,
  computeKeyId,
  encodePem,
  getAlgorithmIdentifier,
  getIssuerIdentity,
  type Issuer,
  parseCertificate,
  signAsn,
  toArrayBuffer,
} from "./signing.ts";

export interface ValidityPeriod {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface CertificateRequest {
  readonly commonName?: string;
  readonly organization?: string;
  /** The subject alternative names: host names and IP addresses. */
  readonly hosts: readonly string[];
  /** `authority` means signing other certificates. */
  readonly usages: "authority" | readonly ("server" | "client")[];
  readonly key: KeyObject;
  /** In hex. The default is a random number. */
  readonly serial?: string;
}

const PURPOSES = { server: id_kp_serverAuth, client: id_kp_clientAuth } as const;

/**
 * Issues a certificate and returns it as PEM.
 * @param issuer `self` creates a self-signed certificate.
 */
export function issueCertificate(
  request: CertificateRequest,
  dates: ValidityPeriod,
  issuer: Issuer | "self",
): string {
  const { usages, key } = request;
  const isAuthority = usages === "authority";
  const spki = createPublicKey(key).export({ type: "spki", format: "der" });
  const subjectPublicKeyInfo = AsnConvert.parse(toArrayBuffer(spki), SubjectPublicKeyInfo);
  const usage = isAuthority
    ? KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign | KeyUsageFlags.digitalSignature
    : KeyUsageFlags.digitalSignature;
  const names = request.hosts.map(
    (host) => new GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host }),
  );
  const content = new TBSCertificate({
    subject: buildSubjectName(request),
    subjectPublicKeyInfo,
    extensions: new Extensions([
      buildX509Extension(id_ce_keyUsage, true, new KeyUsage(usage)),
      buildX509Extension(id_ce_basicConstraints, true, new BasicConstraints({ cA: isAuthority })),
      buildX509Extension(
        id_ce_subjectKeyIdentifier,
        false,
        new SubjectKeyIdentifier(computeKeyId(subjectPublicKeyInfo)),
      ),
      ...(isAuthority
        ? []
        : [
            buildX509Extension(
              id_ce_extKeyUsage,
              false,
              new ExtendedKeyUsage(usages.map((each) => PURPOSES[each])),
            ),
          ]),
      ...(names.length === 0
        ? []
        : [buildX509Extension(id_ce_subjectAltName, false, new SubjectAlternativeName(names))]),
    ]),
  });
  const serial = request.serial === undefined ? createSerial() : Buffer.from(request.serial, "hex");
  return signCertificate(content, serial, dates, issuer === "self" ? key : issuer);
}

/** Reissues a certificate for the same key, with new dates and the next serial number. @returns PEM. */
export function reissueCertificate(
  certificate: X509Certificate,
  dates: ValidityPeriod,
  issuer: Issuer,
): string {
  const serial = createRenewalSerial(certificate.serialNumber);
  return signCertificate(parseCertificate(certificate).tbsCertificate, serial, dates, issuer);
}

/**
 * Signs a certificate and returns it as PEM.
 * @param issuer A bare key creates a self-signed certificate.
 */
function signCertificate(
  content: TBSCertificate,
  serial: Buffer,
  { notBefore, notAfter }: ValidityPeriod,
  issuer: Issuer | KeyObject,
): string {
  const { subject, subjectPublicKeyInfo, extensions = [] } = content;
  const key = "certificate" in issuer ? issuer.key : issuer;
  const identity =
    "certificate" in issuer
      ? getIssuerIdentity(issuer.certificate)
      : { name: subject, keyId: computeKeyId(subjectPublicKeyInfo) };
  const signatureAlgorithm = getAlgorithmIdentifier(key);
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    serialNumber: toArrayBuffer(serial),
    signature: signatureAlgorithm,
    issuer: identity.name,
    validity: new Validity({ notBefore, notAfter }),
    subject,
    subjectPublicKeyInfo,
    extensions: new Extensions([
      ...extensions.filter(({ extnID }) => extnID !== id_ce_authorityKeyIdentifier),
      buildAuthorityKeyExtension(identity),
    ]),
  });
  const signatureValue = signAsn(tbsCertificate, key);
  return encodePem("CERTIFICATE", new Certificate({ tbsCertificate, signatureAlgorithm, signatureValue }));
}

function buildSubjectName({ organization, commonName }: CertificateRequest): Name {
  const part = (type: string, utf8String: string | undefined): RelativeDistinguishedName[] =>
    utf8String === undefined
      ? []
      : [
          new RelativeDistinguishedName([
            new AttributeTypeAndValue({ type, value: new AttributeValue({ utf8String }) }),
          ]),
        ];
  return new Name([...part("2.5.4.10", organization), ...part("2.5.4.3", commonName)]);
}
