/**
 * A certificate authority (CA) in a folder: `ca.pem`, `ca.key`, the revocation list `crl.der`, and `NAME.pem` and
 * `NAME.key` for each issued certificate. An existing CA can be copied there. An intermediate CA is followed by its
 * issuers in `ca.pem`.
 */

import { generateKeyPairSync, type KeyObject, X509Certificate } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { EnvironmentError, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import {
  type CertificateRequest,
  issueCertificate,
  reissueCertificate,
  type ValidityPeriod,
} from "./certificate.ts";
import { formatUtcDay } from "./certificate-faults.ts";
import { CERTIFICATE_MODE, checkFileAbsent, KEY_MODE, replaceFile, writeNewFile } from "./key-files.ts";
import {
  formatDistinguishedName,
  isSignedBy,
  type KeyPairFiles,
  parsePemCertificates,
  parsePemPrivateKey,
} from "./key-pair.ts";
import { type CrlFile, parseRevokedSerials } from "./parse-revocations.ts";
import { readForeignPkiFile } from "./reloading.ts";
import { createRevocationList } from "./revocation-list.ts";
import type { Issuer } from "./signing.ts";

export interface Authority extends Issuer {
  readonly caFile: string;
  readonly crlFile: string;
  /**
   * Intermediate certificates in PEM. They are appended to issued certificates, for clients that trust only the root.
   */
  readonly chain: string;
}

/** Certificates are backdated to allow for clock skew. */
const BACKDATED_MS = 5 * 60_000;

/** Matches PEM blocks other than certificates. Some servers want the key in the same file. */
const OTHER_PEM_BLOCKS = /-----BEGIN (?![A-Z0-9 ]*CERTIFICATE-----)[^-]+-----.+?-----END [^-]+-----\n?/gs;

const readFile = (path: string): Buffer => readForeignPkiFile("certificate", path);

export const getKeyPairFiles = (folder: string, name: string): KeyPairFiles => ({
  certFile: join(folder, `${name}.pem`),
  keyFile: join(folder, `${name}.key`),
});

export const getAuthorityFiles = (folder: string) => ({
  caFile: join(folder, "ca.pem"),
  keyFile: join(folder, "ca.key"),
  // etcd 3.6 and later read revocation lists only as DER.
  crlFile: join(folder, "crl.der"),
});

/** Creates a new CA in `folder`. @throws RefusedError file_exists; EnvironmentError */
export async function createAuthority(
  folder: string,
  commonName: string,
  lifetimeMs: number,
  now: Date,
): Promise<Authority> {
  const request: Omit<CertificateRequest, "key"> = { commonName, hosts: [], usages: "authority" };
  const { caFile: certFile, keyFile, crlFile } = getAuthorityFiles(folder);
  // Check all files first, so that a rejection does not leave half a CA behind.
  checkFileAbsent(certFile, "keep using this CA, or choose another --dir for a new one");
  for (const file of [keyFile, ...listRevocationFiles({ crlFile })])
    checkFileAbsent(file, "remove it if its CA is no longer in use, or choose another --dir");
  await writePair({ certFile, keyFile }, (key) =>
    issueCertificate({ ...request, key }, computeValidity(now, lifetimeMs), "self"),
  );
  const authority = openAuthority(folder);
  // Write an empty revocation list, so that flags can name the file from the start.
  await revoke(authority, [], now);
  return authority;
}

/** Loads the CA in `folder`. @throws RefusedError no_authority; EnvironmentError naming the unusable file. */
export function openAuthority(folder: string): Authority {
  const { caFile, keyFile, crlFile } = getAuthorityFiles(folder);
  if (!existsSync(caFile)) {
    throw new RefusedError("no_authority", `no CA found in ${folder} (${caFile})`, {
      advice: "create one with `quorate pki init`, or set --dir",
    });
  }
  const certificates = parsePemCertificates(caFile, readFile(caFile));
  const [certificate] = certificates;
  const key = parsePemPrivateKey(keyFile, readFile(keyFile));
  if (certificate?.checkPrivateKey(key) !== true) {
    throw new EnvironmentError(
      "certificate_unusable",
      `${keyFile} is not the key of the first certificate in ${caFile}`,
    );
  }
  if (!certificate.ca) {
    throw new EnvironmentError(
      "certificate_unusable",
      `${caFile} is not a CA certificate (subject ${formatDistinguishedName(certificate.subject)})`,
      { advice: "set --dir to a CA's directory" },
    );
  }
  const chain = certificates.filter((each) => !isSelfSigned(each)).map(String);
  return { certificate, key, caFile, crlFile, chain: chain.join("") };
}

/** Writes a new key and certificate. @throws RefusedError file_exists, authority_expired; EnvironmentError */
export async function issuePair(
  authority: Authority,
  files: KeyPairFiles,
  request: Omit<CertificateRequest, "key">,
  lifetimeMs: number,
  now: Date,
): Promise<void> {
  const dates = computeValidityWithinCa(authority, now, lifetimeMs);
  await writePair(
    files,
    async (key) => (await issueCertificate({ ...request, key }, dates, authority)) + authority.chain,
  );
  await addDerList(authority, now);
}

/**
 * Renews a certificate for its original lifetime. The key stays the same, so only one file changes, atomically, and no
 * connection sees a mismatched pair.
 * @throws RefusedError not_ours, revoked, authority_expired; EnvironmentError
 */
export async function renewCertificate(
  authority: Authority,
  certFile: string,
  now: Date,
): Promise<X509Certificate> {
  const content = readFile(certFile);
  const [certificate, ...others] = parsePemCertificates(certFile, content);
  if (certificate === undefined || !isSignedBy(certificate, authority.certificate)) {
    throw new RefusedError(
      "not_ours",
      `cannot renew ${certFile}: it was signed by ${formatDistinguishedName(certificate?.issuer ?? "nobody")}, not by ` +
        `the CA in ${authority.caFile}`,
      { advice: "set --dir to the issuer's directory" },
    );
  }
  if (isRevoked(authority, certificate)) {
    throw new RefusedError(
      "revoked",
      `${certFile} was revoked (${authority.crlFile}) and cannot be renewed`,
      { advice: "remove it and its key, and create a new certificate" },
    );
  }
  const lifetimeMs = certificate.validToDate.getTime() - certificate.validFromDate.getTime() - BACKDATED_MS;
  const isAuthority = certificate.raw.equals(authority.certificate.raw);
  const dates = isAuthority
    ? computeValidity(now, lifetimeMs)
    : computeValidityWithinCa(authority, now, lifetimeMs);
  const chain = isAuthority ? others.map(String).join("") : authority.chain;
  const kept = content.toString("latin1").match(OTHER_PEM_BLOCKS) ?? [];
  const reissued = await reissueCertificate(certificate, dates, authority);
  replaceFile(certFile, reissued + chain + kept.join(""));
  const renewed = new X509Certificate(reissued);
  // The revocation list expires with its CA, so it must be reissued.
  if (isAuthority) await revoke({ ...authority, certificate: renewed }, [], now);
  return renewed;
}

/**
 * Adds certificates to the revocation list for `--client-crl-file`.
 * @throws RefusedError not_ours if the list would have no effect on a certificate; EnvironmentError
 */
export async function revoke(
  authority: Authority,
  certificates: readonly X509Certificate[],
  now: Date,
): Promise<void> {
  const { crlFile: path, caFile } = authority;
  for (const each of certificates) {
    if (isSignedBy(each, authority.certificate) && !each.raw.equals(authority.certificate.raw)) continue;
    throw new RefusedError(
      "not_ours",
      each.ca
        ? `${formatDistinguishedName(each.subject)} is a CA and cannot be revoked`
        : `${formatDistinguishedName(each.subject)} was not signed by the CA in ${caFile}`,
      { advice: each.ca ? "remove it from ca.pem on every member" : "set --dir to the issuer's directory" },
    );
  }
  const before = readLists(authority);
  const { der, pem } = await createRevocationList(authority, certificates, now, before);
  for (const list of before) replaceFile(list.path, list.path === path ? der : pem);
  if (!existsSync(path)) writeNewFile(path, der, CERTIFICATE_MODE);
}

/** The revocation lists in the folder. An existing `crl.pem` is kept current, because members may still read it. */
export function listRevocationFiles({ crlFile }: Pick<Authority, "crlFile">): readonly string[] {
  return [crlFile, join(dirname(crlFile), "crl.pem")].filter((path) => existsSync(path));
}

const readLists = (authority: Pick<Authority, "crlFile">): readonly CrlFile[] =>
  listRevocationFiles(authority).map((path) => ({ path, content: readFile(path) }));

/** Creates `crl.der` in a folder that has only `crl.pem`. @throws EnvironmentError */
export async function addDerList(authority: Authority, now: Date): Promise<void> {
  if (!existsSync(authority.crlFile) && listRevocationFiles(authority).length > 0)
    await revoke(authority, [], now);
}

/** Whether the certificate is on one of the folder's revocation lists. @throws EnvironmentError */
export function isRevoked(authority: Pick<Authority, "crlFile">, { serialNumber }: X509Certificate): boolean {
  return readLists(authority).some((list) => parseRevokedSerials(list).has(BigInt(`0x${serialNumber}`)));
}

/** Lists a folder's certificate files by name, the CA first. @throws RefusedError no_authority; EnvironmentError */
export function listCertificateFiles(folder: string): readonly string[] {
  if (!existsSync(folder)) {
    throw new RefusedError("no_authority", `the directory ${folder} does not exist`, {
      advice: "create a CA with `quorate pki init`, or set --dir",
    });
  }
  let names: readonly string[];
  try {
    names = readdirSync(folder).filter((name) => name.endsWith(".pem"));
  } catch (error) {
    const message = `cannot read the directory ${folder}: ${getErrorMessage(error)}`;
    throw new EnvironmentError("certificate_unreadable", message, { cause: error });
  }
  const ca = basename(getAuthorityFiles(folder).caFile);
  return [ca, ...names.filter((name) => name !== ca).toSorted()]
    .filter((name) => names.includes(name))
    .map((name) => join(folder, name))
    .filter((path) => readFile(path).includes("-----BEGIN CERTIFICATE-----"));
}

/** Whether a certificate is self-signed. It verifies the signature instead of only comparing the names. */
export const isSelfSigned = (certificate: X509Certificate): boolean => isSignedBy(certificate, certificate);

async function writePair(
  { certFile, keyFile }: KeyPairFiles,
  createCertificate: (key: KeyObject) => Promise<string>,
): Promise<void> {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const certificate = await createCertificate(privateKey);
  for (const file of [certFile, keyFile]) checkFileAbsent(file, "choose another --name, or remove the file");
  writeNewFile(keyFile, privateKey.export({ type: "pkcs8", format: "pem" }), KEY_MODE);
  writeNewFile(certFile, certificate, CERTIFICATE_MODE);
}

function computeValidity(now: Date, lifetimeMs: number): ValidityPeriod {
  return {
    notBefore: new Date(now.getTime() - BACKDATED_MS),
    notAfter: new Date(now.getTime() + lifetimeMs),
  };
}

/** Caps the validity at the CA's, because a certificate is useless once its CA has expired. */
function computeValidityWithinCa(
  { certificate: { validToDate }, caFile }: Authority,
  now: Date,
  lifetimeMs: number,
): ValidityPeriod {
  if (validToDate <= now) {
    throw new RefusedError(
      "authority_expired",
      `the CA in ${caFile} expired on ${formatUtcDay(validToDate)}`,
      {
        advice: `run \`quorate pki renew ${quoteForShell(caFile)}\`, then copy ca.pem to all members and clients`,
      },
    );
  }
  const { notBefore, notAfter } = computeValidity(now, lifetimeMs);
  return { notBefore, notAfter: notAfter < validToDate ? notAfter : validToDate };
}
