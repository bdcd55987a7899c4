/** Reads and writes certificate revocation lists (RFC 5280 §5), which Node has no API for. */
import type { X509Certificate } from "node:crypto";
import { AsnConvert } from "@peculiar/asn1-schema";
import {
  CertificateList,
  CRLNumber,
  id_ce_cRLNumber,
  RevokedCertificate,
  TBSCertList,
  Time,
  Version,
} from "@peculiar/asn1-x509";
import { messageOf } from "#lib/errors.ts";
import { unusable } from "./reloading.ts";
import { serialsUpTo } from "./serial-number.ts";
import {
  algorithmIdentifier,
  authorityKeyExtension,
  extension,
  type Issuer,
  identityOf,
  pemOf,
  signAsn,
  toArrayBuffer,
} from "./signing.ts";

/** The limit on ASN.1 values, about five per certificate. It is generous because the operator supplies the file. */
const NODES_MAX = 10_000_000;
const LIST_BYTES_MAX = 256 * 1024 * 1024;

const PEM = /-----BEGIN [^-]+-----([^-]+)-----END/;

export interface CrlFile {
  readonly path: string;
  /** PEM or DER. */
  readonly content: Buffer;
}

/** Returns the serial numbers on a revocation list. @throws EnvironmentError if the file is not such a list. */
export function revokedSerials(list: CrlFile): ReadonlySet<bigint> {
  return serialsOf(revokedIn(list));
}

const serialOf = (hex: string): bigint => BigInt(`0x${hex}`);

const serialOfEntry = ({ userCertificate }: RevokedCertificate): bigint =>
  serialOf(Buffer.from(userCertificate).toString("hex"));

const serialsOf = (revoked: readonly RevokedCertificate[]): ReadonlySet<bigint> =>
  new Set(revoked.map(serialOfEntry));

/**
 * Creates a revocation list that is valid as long as its issuer. etcd ignores the dates, but OpenSSL rejects all
 * clients once the list has expired.
 * @param certificates The certificates to revoke. The earlier certificates that they renewed are revoked with them.
 * @param before The existing lists, whose entries are kept.
 * @throws EnvironmentError if one of the existing lists is invalid.
 */
export function revocationList(
  issuer: Issuer,
  certificates: readonly X509Certificate[],
  now: Date,
  before: readonly CrlFile[],
): { readonly der: Uint8Array; readonly pem: string } {
  const known = [
    ...new Map(before.flatMap(revokedIn).map((entry) => [serialOfEntry(entry), entry])).values(),
  ];
  const listed = serialsOf(known);
  const added = [...new Set(certificates.flatMap(({ serialNumber }) => serialsUpTo(serialNumber)))]
    .filter((serial) => !listed.has(serialOf(serial)))
    .map((serial) => {
      const userCertificate = toArrayBuffer(Buffer.from(serial, "hex"));
      return new RevokedCertificate({ userCertificate, revocationDate: new Time(now) });
    });
  const revoked = [...known, ...added];
  const identity = identityOf(issuer.certificate);
  const signatureAlgorithm = algorithmIdentifier(issuer.key);
  const tbsCertList = new TBSCertList({
    version: Version.v2,
    signature: signatureAlgorithm,
    issuer: identity.name,
    thisUpdate: new Time(now),
    nextUpdate: new Time(issuer.certificate.validToDate),
    // The field must be absent rather than empty.
    ...(revoked.length === 0 ? {} : { revokedCertificates: revoked }),
    crlExtensions: [
      authorityKeyExtension(identity),
      extension(id_ce_cRLNumber, false, new CRLNumber(now.getTime())),
    ],
  });
  const signature = signAsn(tbsCertList, issuer.key);
  const list = new CertificateList({ tbsCertList, signatureAlgorithm, signature });
  return { der: new Uint8Array(AsnConvert.serialize(list)), pem: pemOf("X509 CRL", list) };
}

function revokedIn({ path, content }: CrlFile): readonly RevokedCertificate[] {
  const [, base64] = PEM.exec(content.toString("latin1")) ?? [];
  const der = base64 === undefined ? content : Buffer.from(base64, "base64");
  const berOptions = { maxNodes: NODES_MAX, maxContentLength: LIST_BYTES_MAX };
  try {
    const { tbsCertList } = AsnConvert.parse(toArrayBuffer(der), CertificateList, { berOptions });
    return tbsCertList.revokedCertificates ?? [];
  } catch (error) {
    const problem = `expected a certificate revocation list (PEM or DER): ${messageOf(error)}`;
    throw unusable(path, problem, error);
  }
}
