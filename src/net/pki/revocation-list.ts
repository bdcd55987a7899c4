/** Writes certificate revocation lists (RFC 5280 §5), which Node has no API for. */
// oxlint-disable-next-line import/no-unassigned-import -- the X.509 library needs this polyfill first
import "reflect-metadata";
import type { X509Certificate } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { identifyIssuer } from "./certificate.ts";
import { type CrlFile, parseEachList } from "./parse-revocations.ts";
import { listSerialsUpTo } from "./serial-number.ts";
import { type Issuer, toSigningOptions } from "./signing.ts";

/** The limit on ASN.1 values, about ten per certificate. It is generous because the operator supplies the file. */
const NODES_MAX = 10_000_000;
const LIST_BYTES_MAX = 256 * 1024 * 1024;
const CRL_NUMBER_OID = "2.5.29.20";
const INTEGER_TAG = 2;

const getSerial = ({ serialNumber }: x509.X509CrlEntryParams): bigint => BigInt(`0x${serialNumber}`);

/**
 * Creates a revocation list that is valid as long as its issuer. etcd ignores the dates, but OpenSSL rejects all
 * clients once the list has expired.
 * @param certificates The certificates to revoke. The earlier certificates that they renewed are revoked with them.
 * @param before The existing lists, whose entries are kept.
 * @throws EnvironmentError if one of the existing lists is invalid.
 */
export async function createRevocationList(
  issuer: Issuer,
  certificates: readonly Pick<X509Certificate, "serialNumber">[],
  now: Date,
  before: readonly CrlFile[],
): Promise<{ readonly der: Uint8Array; readonly pem: string }> {
  const added = certificates
    .flatMap(({ serialNumber }) => listSerialsUpTo(serialNumber))
    .map((serialNumber) => ({ serialNumber, revocationDate: now }));
  const kept = before.flatMap((file) => parseEachList(file, parseRevokedEntries));
  const bySerial = Map.groupBy([...kept, ...added], getSerial);
  const { name, keyId } = await identifyIssuer(issuer);
  const { rawData } = await x509.X509CrlGenerator.create({
    ...toSigningOptions(issuer.key),
    issuer: name,
    thisUpdate: now,
    nextUpdate: issuer.certificate.validToDate,
    extensions: [keyId, buildListNumber(now)],
    entries: [...bySerial.values()].flatMap((entries) => entries.slice(0, 1)).map(withReason),
  });
  // The library's own label is "CRL", which neither OpenSSL nor Go reads.
  return { der: new Uint8Array(rawData), pem: `${x509.PemConverter.encode(rawData, "X509 CRL")}\n` };
}

/** For an entry without extensions, the library would write an empty list of them, which RFC 5280 §5.1 forbids. */
function withReason(entry: x509.X509CrlEntryParams): x509.X509CrlEntryParams {
  return entry.extensions?.length ? entry : { ...entry, reason: x509.X509CrlReason.privilegeWithdrawn };
}

/** Each list needs a higher number than the last (RFC 5280 §5.2.3). The library has no class for this extension. */
function buildListNumber(now: Date): x509.Extension {
  const hex = now.getTime().toString(16);
  // DER reads a number as negative if its first bit is set.
  const padding = hex.length % 2 === 1 ? "0" : /^[0-7]/.test(hex) ? "" : "00";
  const number = Buffer.from(padding + hex, "hex");
  return new x509.Extension(CRL_NUMBER_OID, false, Uint8Array.of(INTEGER_TAG, number.length, ...number));
}

function parseRevokedEntries(der: Buffer): readonly x509.X509CrlEntryParams[] {
  const berOptions = { maxNodes: NODES_MAX, maxContentLength: LIST_BYTES_MAX };
  const { entries } = new x509.X509Crl(der, { berOptions });
  return entries.map(({ serialNumber, revocationDate, extensions }) => ({
    serialNumber,
    revocationDate,
    extensions,
  }));
}
