/** Issues an application's certificate: in memory, or into a directory, where it renews the certificate that is there. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { lstatSync } from "node:fs";
import { resolve } from "node:path";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { EnvironmentError, getErrorMessage, isExpectedError, RefusedError, UsageError } from "#lib/errors.ts";
import { checkLinks, readForeignFile } from "#lib/files/foreign-files.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { toLegacyCertificate } from "#lib/node-tls.ts";
import { APPLICATION_ORGANIZATION } from "#net/pki/certificate-faults.ts";
import { CERTIFICATE_MODE, KEY_MODE, replaceFile } from "#net/pki/key-files.ts";
import { createSerial } from "#net/pki/serial-number.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { DerivedAuthority } from "./derived-authority.ts";

const CLIENT_CA = /^CN=quorate client CA /;
/** A member whose clock is behind by up to this much accepts a new certificate. */
const BACKDATING_MS = 86_400_000;

export interface CredentialsRequest {
  readonly dir: string;
  /**
   * The common name, which etcd uses as the user name. An empty string means none. So does undefined, except that it
   * does not replace a certificate that has a name.
   */
  readonly name: string | undefined;
  readonly validityMs: number;
  /** Whether to replace the TLS key and the serial number, which a renewal keeps. */
  readonly rekey?: boolean;
}

/** The paths are absolute. */
export interface WrittenCredentials extends TlsFiles {
  readonly name: string;
  readonly notAfter: Date;
  /** In lower-case hex, as `--revoked` takes it. */
  readonly serial: string;
  /** The serial number of a certificate that was replaced, but that the cluster still accepts. */
  readonly replacedSerial: string | undefined;
}

/** The CA, the certificate and its key are in PEM. */
export interface IssuedCredentials extends Readonly<Record<"ca" | "cert" | "key", string>> {
  readonly notAfter: Date;
  /** In lower-case hex, as `--revoked` takes it. */
  readonly serial: string;
}

/**
 * Issues a certificate without touching the disk.
 * @param name The common name, or an empty string for none.
 * @param kept The TLS key and the serial number of the certificate to renew. Without it, both are new.
 */
export async function issueCredentials(
  key: TokenKey,
  name: string,
  validityMs: number,
  kept?: { readonly key: KeyObject; readonly serial: string },
): Promise<IssuedCredentials> {
  const serial = kept?.serial ?? createSerial().toString("hex");
  const notAfter = new Date(Date.now() + validityMs);
  const identity = await openAuthority(key).issue(
    {
      organization: APPLICATION_ORGANIZATION,
      hosts: [],
      usages: ["client"],
      serial,
      ...(name !== "" && { commonName: name }),
      ...(kept && { key: kept.key }),
    },
    { notBefore: new Date(Date.now() - BACKDATING_MS), notAfter },
  );
  return { ...identity, notAfter, serial };
}

/** Leaves out the previous secret's CA. An application that trusted it could be fooled by whoever has that secret. */
function openAuthority(key: TokenKey): DerivedAuthority {
  return new DerivedAuthority(new TokenKey(key.reveal()), "client CA");
}

/**
 * Writes ca.pem, cert.pem and key.pem.
 * @throws RefusedError target_not_empty, other_cluster, foreign_link or usage before it changes anything;
 * EnvironmentError disk_error, certificate_unwritable.
 */
export async function writeCredentials(
  key: TokenKey,
  request: CredentialsRequest,
): Promise<WrittenCredentials> {
  try {
    return await issueInto(key, request);
  } catch (cause) {
    if (isExpectedError(cause) || !(cause instanceof Error && "syscall" in cause)) throw cause;
    throw new EnvironmentError(
      "disk_error",
      `cannot write credentials to ${request.dir}: ${getErrorMessage(cause)}`,
      {
        advice: "set --dir to a directory that this user can write, and check its free space",
        cause,
      },
    );
  }
}

async function issueInto(key: TokenKey, request: CredentialsRequest): Promise<WrittenCredentials> {
  const { dir, validityMs } = request;
  const files = {
    caFile: resolve(dir, "ca.pem"),
    certFile: resolve(dir, "cert.pem"),
    keyFile: resolve(dir, "key.pem"),
  };
  checkLinks(resolve(dir));
  const present = readPresent(key, files);
  const presentName = String((present && toLegacyCertificate(present).subject.CN) ?? "");
  // Never take the name from the file. The application can write it, and so could choose the user that it logs in as.
  if (request.name === undefined && presentName !== "")
    throw new UsageError(`--name is missing, but ${files.certFile} has a name`, {
      advice:
        "set --name to the user that this application should log in as, or to '' for none; " +
        "do not copy it from the file, which the application may have replaced",
    });
  const name = request.name ?? "";
  // Check the signature, because an application that could choose its serial number could escape a revocation.
  const own = present?.verify(openAuthority(key).publicKey) ? present : undefined;
  const ownSerial = own?.serialNumber.toLowerCase();
  // A renewal keeps the key, so that an application never reads a certificate and a key that do not match. It then keeps
  // the serial number too, so that revoking the certificate also revokes a thief's older copy.
  const isRenewal = own !== undefined && name === presentName && !request.rekey;
  const keptKey = isRenewal ? readMatchingKey(files.keyFile, own) : undefined;
  const kept = keptKey && ownSerial ? { key: keptKey, serial: ownSerial } : undefined;
  const { notAfter, serial, ...identity } = await issueCredentials(key, name, validityMs, kept);
  makeDirectory(dir, 0o755);
  // Write the key last. A later run recognizes the key as ours only by the certificate next to it.
  replaceFile(files.caFile, identity.ca, CERTIFICATE_MODE);
  replaceFile(files.certFile, identity.cert, CERTIFICATE_MODE);
  if (keptKey === undefined) replaceFile(files.keyFile, identity.key, KEY_MODE);
  return { ...files, name, notAfter, serial, replacedSerial: serial === ownSerial ? undefined : ownSerial };
}

/**
 * Checks that every existing file was written by an earlier run for this cluster, and returns that run's certificate.
 */
function readPresent(key: TokenKey, { caFile, certFile, keyFile }: TlsFiles): X509Certificate | undefined {
  const ca = readCertificate(caFile);
  const certificate = readCertificate(certFile);
  if (ca !== undefined && !CLIENT_CA.test(ca.subject)) rejectForeign(caFile);
  if (certificate !== undefined && toLegacyCertificate(certificate).subject?.O !== APPLICATION_ORGANIZATION)
    rejectForeign(certFile);
  if (isPresent(keyFile) && certificate === undefined) rejectForeign(keyFile);
  const authority = new DerivedAuthority(key, "client CA");
  if ([ca, certificate].some((each) => each !== undefined && authority.isFromOtherToken(each)))
    throw new RefusedError(
      "other_cluster",
      `the credentials in ${resolve(caFile, "..")} are from another join URL`,
      {
        advice:
          "choose another --dir; if you have replaced the secret, set QUORATE_PREVIOUS_JOIN_URL or delete the three files",
      },
    );
  return certificate;
}

function readCertificate(path: string): X509Certificate | undefined {
  if (!isPresent(path)) return undefined;
  const text = readForeignFile(path).content.toString();
  if (text.split("-----BEGIN ").length !== 2) rejectForeign(path);
  try {
    return new X509Certificate(text);
  } catch {
    return rejectForeign(path);
  }
}

/**
 * Returns the existing key if it matches the certificate. Returns undefined after an interrupted run, or if the
 * operator has deleted the key to get a new one.
 */
function readMatchingKey(path: string, certificate: X509Certificate): KeyObject | undefined {
  if (!isPresent(path)) return undefined;
  const text = readForeignFile(path).content;
  try {
    const key = createPrivateKey(text);
    return certificate.checkPrivateKey(key) ? key : undefined;
  } catch {
    return rejectForeign(path);
  }
}

/**
 * Whether the file exists.
 * @throws RefusedError for anything but a regular file, because a link may point to anybody's file.
 */
function isPresent(path: string): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats?.isFile() === false) rejectForeign(path);
  return stats !== undefined;
}

function rejectForeign(path: string): never {
  throw new RefusedError("target_not_empty", `${path} exists, and \`quorate credentials\` did not write it`, {
    advice: "choose another --dir, or move that file away",
  });
}
