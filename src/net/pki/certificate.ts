/** Creates certificates with the names and usages that etcd requires (RFC 5280 §4). Node can only read them. */
// oxlint-disable-next-line import/no-unassigned-import -- the X.509 library needs this polyfill first
import "reflect-metadata";
import { createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { createRenewalSerial, createSerial } from "./serial-number.ts";
import { type Issuer, toSigningOptions } from "./signing.ts";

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

const PURPOSES = { server: x509.ExtendedKeyUsage.serverAuth, client: x509.ExtendedKeyUsage.clientAuth };

/**
 * Issues a certificate and returns it as PEM.
 * @param issuer `self` creates a self-signed certificate.
 */
export async function issueCertificate(
  request: CertificateRequest,
  dates: ValidityPeriod,
  issuer: Issuer | "self",
): Promise<string> {
  const { usages, hosts, key } = request;
  const isAuthority = usages === "authority";
  const subject = buildSubject(request);
  const publicKey = new x509.PublicKey(createPublicKey(key).export({ type: "spki", format: "der" }));
  const { keyCertSign, cRLSign, digitalSignature } = x509.KeyUsageFlags;
  const extensions: x509.Extension[] = [
    // oxlint-disable-next-line typescript/no-unsafe-enum-assignment -- the enum holds bit flags
    new x509.KeyUsagesExtension(digitalSignature | (isAuthority ? keyCertSign | cRLSign : 0), true),
    new x509.BasicConstraintsExtension(isAuthority, undefined, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  if (!isAuthority) extensions.push(new x509.ExtendedKeyUsageExtension(usages.map((each) => PURPOSES[each])));
  const names = hosts.map(
    (host): x509.JsonGeneralName =>
      isIP(host) === 0 ? { type: "dns", value: host } : { type: "ip", value: withoutZone(host) },
  );
  if (names.length > 0) extensions.push(new x509.SubjectAlternativeNameExtension(names));
  const signer =
    issuer === "self"
      ? { name: subject, keyId: await x509.AuthorityKeyIdentifierExtension.create(publicKey) }
      : await identifyIssuer(issuer);
  const certificate = await x509.X509CertificateGenerator.create({
    ...dates,
    ...toSigningOptions(issuer === "self" ? key : issuer.key),
    serialNumber: request.serial ?? createSerial().toString("hex"),
    issuer: signer.name,
    subject,
    publicKey,
    extensions: [...extensions, signer.keyId],
  });
  return `${certificate.toString("pem")}\n`;
}

/** Reissues a certificate for the same key, with new dates and the next serial number. @returns PEM. */
export async function reissueCertificate(
  { raw, serialNumber }: X509Certificate,
  dates: ValidityPeriod,
  issuer: Issuer,
): Promise<string> {
  const { subjectName, publicKey, extensions } = new x509.X509Certificate(raw);
  const { name, keyId } = await identifyIssuer(issuer);
  const certificate = await x509.X509CertificateGenerator.create({
    ...dates,
    ...toSigningOptions(issuer.key),
    serialNumber: createRenewalSerial(serialNumber).toString("hex"),
    issuer: name,
    subject: subjectName,
    publicKey,
    extensions: [...extensions.filter(({ type }) => type !== keyId.type), keyId],
  });
  return `${certificate.toString("pem")}\n`;
}

/**
 * Returns the name and the key identifier by which a signed object refers to its issuer. Another tool may have computed
 * a CA's identifier differently, so the one in its certificate takes precedence (RFC 5280 §4.2.1.2).
 */
export async function identifyIssuer({
  certificate,
}: Issuer): Promise<{ readonly name: x509.Name; readonly keyId: x509.Extension }> {
  const parsed = new x509.X509Certificate(certificate.raw);
  const { keyId } =
    parsed.getExtension(x509.SubjectKeyIdentifierExtension) ??
    (await x509.SubjectKeyIdentifierExtension.create(parsed.publicKey));
  return { name: parsed.subjectName, keyId: new x509.AuthorityKeyIdentifierExtension(keyId) };
}

/**
 * The library would prefer PrintableString. Go compares an issuer's name byte for byte, so etcd would then reject the
 * certificates of machines that derive the same CA with an earlier version.
 */
function buildSubject({ organization, commonName }: CertificateRequest): x509.Name {
  return new x509.Name([
    ...(organization === undefined ? [] : [{ O: [{ utf8String: organization }] }]),
    ...(commonName === undefined ? [] : [{ CN: [{ utf8String: commonName }] }]),
  ]);
}
