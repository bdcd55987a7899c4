/** Issues an application's certificate into a directory, or renews the certificate that is there. */
import { createPrivateKey, type KeyObject, randomUUID, X509Certificate } from "node:crypto";
import { lstatSync, readFileSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { resolve } from "node:path";
import { EnvironmentError, getErrorMessage, isExpectedError, RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncDescriptor, syncDirectory } from "#lib/files/sync-directory.ts";
import { APPLICATION_ORGANIZATION } from "#wire/pki/certificate-faults.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { DerivedAuthority } from "../member/derived-authority.ts";

const CLIENT_CA = /^CN=quorate client CA /;
/** A member whose clock is behind by up to this much accepts a new certificate. */
const BACKDATING_MS = 86_400_000;

export interface CredentialsRequest {
  readonly dir: string;
  /**
   * The common name, which etcd uses as the user name. An empty string means none, and undefined keeps the current
   * name.
   */
  readonly name: string | undefined;
  readonly validityMs: number;
}

/** The paths are absolute. */
export interface WrittenCredentials extends TlsFiles {
  readonly name: string;
  readonly notAfter: Date;
}

/**
 * Writes ca.pem, cert.pem and key.pem.
 * @throws RefusedError target_not_empty or other_cluster before it changes anything; EnvironmentError disk_error.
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
  const present = readPresent(key, files);
  const presentName = String(present?.toLegacyObject().subject.CN ?? "");
  const name = request.name ?? presentName;
  // Leave out the previous secret's CA. An application that trusted it could be fooled by whoever has that secret.
  const authority = new DerivedAuthority(new TokenKey(key.reveal()), "client CA");
  // A renewal keeps the key, so that an application never reads a certificate and a key that do not match.
  const isRenewal = present !== undefined && name === presentName && !authority.isFromOtherToken(present);
  const keptKey = isRenewal ? readMatchingKey(files.keyFile, present) : undefined;
  const notAfter = new Date(Date.now() + validityMs);
  const identity = authority.issue(
    {
      organization: APPLICATION_ORGANIZATION,
      hosts: [],
      usages: ["client"],
      ...(name !== "" && { commonName: name }),
      ...(keptKey && { key: keptKey }),
    },
    { notBefore: new Date(Date.now() - BACKDATING_MS), notAfter },
  );
  makeDirectory(dir, 0o755);
  // Write the key last. A later run recognizes the key as ours only by the certificate next to it.
  await replaceFile(files.caFile, identity.ca, 0o644);
  await replaceFile(files.certFile, identity.cert, 0o644);
  if (keptKey === undefined) await replaceFile(files.keyFile, identity.key, 0o600);
  await syncDirectory(dir);
  return { ...files, name, notAfter };
}

/**
 * Checks that every existing file was written by an earlier run for this cluster, and returns that run's certificate.
 */
function readPresent(key: TokenKey, { caFile, certFile, keyFile }: TlsFiles): X509Certificate | undefined {
  const ca = readCertificate(caFile);
  const certificate = readCertificate(certFile);
  if (ca !== undefined && !CLIENT_CA.test(ca.subject)) rejectForeign(caFile);
  if (certificate !== undefined && certificate.toLegacyObject().subject?.O !== APPLICATION_ORGANIZATION)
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
  const text = readFileSync(path, "utf8");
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
  const text = readFileSync(path);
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

/**
 * Replaces a file atomically. An existing file keeps its owner and mode, so that a renewal by root does not lock the
 * application out.
 */
async function replaceFile(path: string, text: string, mode: number): Promise<void> {
  const before = lstatSync(path, { throwIfNoEntry: false });
  const temporary = `${path}.${randomUUID()}`;
  const file = await open(temporary, "wx", mode);
  try {
    if (before?.isFile()) {
      await file.chown(before.uid, before.gid);
      await file.chmod(before.mode & 0o666);
    }
    await file.writeFile(text);
    await syncDescriptor(file.fd);
    await rename(temporary, path);
  } finally {
    await file.close();
    await rm(temporary, { force: true });
  }
}
