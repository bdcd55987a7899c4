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
import { getErrorMessage } from "#lib/errors.ts";
import { unusableFileError } from "./reloading.ts";
import { listSerialsUpTo } from "./serial-number.ts";
import {
  buildAuthorityKeyExtension,
  buildX509Extension,
  encodePem,
  getAlgorithmIdentifier,
  getIssuerIdentity,
  type Issuer,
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
export function parseRevokedSerials(list: CrlFile): ReadonlySet<bigint> {
  return collectSerials(parseRevokedEntries(list));
}

const parseSerial = (hex: string): bigint => BigInt(`0x${hex}`);

const getEntrySerial = ({ userCertificate }: RevokedCertificate): bigint =>
  parseSerial(Buffer.from(userCertificate).toString("hex"));

const collectSerials = (revoked: readonly RevokedCertificate[]): ReadonlySet<bigint> =>
  new Set(revoked.map(getEntrySerial));

/**
 * Creates a revocation list that is valid as long as its issuer. etcd ignores the dates, but OpenSSL rejects all
 * clients once the list has expired.
 * @param certificates The certificates to revoke. The earlier certificates that they renewed are revoked with them.
 * @param before The existing lists, whose entries are kept.
 * @throws EnvironmentError if one of the existing lists is invalid.
 */
export function createRevocationList(
  issuer: Issuer,
  certificates: readonly Pick<X509Certificate, "serialNumber">[],
  now: Date,
  before: readonly CrlFile[],
): { readonly der: Uint8Array; readonly pem: string } {
  const known = [
    ...new Map(before.flatMap(parseRevokedEntries).map((entry) => [getEntrySerial(entry), entry])).values(),
  ];
  const listed = collectSerials(known);
  const added = [...new Set(certificates.flatMap(({ serialNumber }) => listSerialsUpTo(serialNumber)))]
    .filter((serial) => !listed.has(parseSerial(serial)))
    .map((serial) => {
      const userCertificate = toArrayBuffer(Buffer.from(serial, "hex"));
      return new RevokedCertificate({ userCertificate, revocationDate: new Time(now) });
    });
  const revoked = [...known, ...added];
  const identity = getIssuerIdentity(issuer.certificate);
  const signatureAlgorithm = getAlgorithmIdentifier(issuer.key);
  const tbsCertList = new TBSCertList({
    version: Version.v2,
    signature: signatureAlgorithm,
    issuer: identity.name,
    thisUpdate: new Time(now),
    nextUpdate: new Time(issuer.certificate.validToDate),
    // The field must be absent rather than empty.
    ...(revoked.length === 0 ? {} : { revokedCertificates: revoked }),
    crlExtensions: [
      buildAuthorityKeyExtension(identity),
      buildX509Extension(id_ce_cRLNumber, false, new CRLNumber(now.getTime())),
    ],
  });
  const signature = signAsn(tbsCertList, issuer.key);
  const list = new CertificateList({ tbsCertList, signatureAlgorithm, signature });
  return { der: new Uint8Array(AsnConvert.serialize(list)), pem: encodePem("X509 CRL", list) };
}

function parseRevokedEntries({ path, content }: CrlFile): readonly RevokedCertificate[] {
  const [, base64] = PEM.exec(content.toString("latin1")) ?? [];
  const der = base64 === undefined ? content : Buffer.from(base64, "base64");
  const berOptions = { maxNodes: NODES_MAX, maxContentLength: LIST_BYTES_MAX };
  try {
    const { tbsCertList } = AsnConvert.parse(toArrayBuffer(der), CertificateList, { berOptions });
    return tbsCertList.revokedCertificates ?? [];
  } catch (error) {
    const problem = `expected a certificate revocation list (PEM or DER): ${getErrorMessage(error)}`;
    throw unusableFileError(path, problem, error);
  }
}
