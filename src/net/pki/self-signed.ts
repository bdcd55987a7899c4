/**
 * The self-signed certificate for `--auto-tls`, which is stored in the data directory and reused. It provides
 * encryption but no authentication. Source: etcd `client/pkg/transport/listener.go` `SelfCert`.
 */
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Logger } from "pino";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { KEY_MODE } from "./key-files.ts";
import type { KeyPairFiles } from "./key-pair.ts";

const YEAR_MS = 365 * 24 * 3_600_000;

/**
 * Returns the paths of `cert.pem` and `key.pem` in a folder, and creates both if they are missing or have expired.
 * @param hosts The certificate's names and addresses. Empty strings are skipped.
 * @throws EnvironmentError if the folder is not writable.
 */
export async function ensureSelfSigned(
  folder: string,
  hosts: readonly string[],
  validityYears: number,
  logger: Logger,
): Promise<KeyPairFiles> {
  const files = { certFile: resolve(join(folder, "cert.pem")), keyFile: resolve(join(folder, "key.pem")) };
  // A power failure during the first start can leave an empty file.
  const isComplete = Object.values(files).every((path) => existsSync(path) && statSync(path).size > 0);
  if (isComplete && !hasExpired(files.certFile)) return files;
  const notBefore = new Date();
  const notAfter = new Date(notBefore.getTime() + validityYears * YEAR_MS);
  logger.warn({ "certificate-validity-bound-not-after": notAfter }, "automatically generate certificates");
  // etcd uses P-521, but browsers do not support it and could not open the node's pages.
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  // The X.509 library is slow to load.
  const { issueCertificate } = await import("./certificate.ts");
  const certificate = await issueCertificate(
    {
      organization: "etcd",
      hosts: hosts.filter((host) => host !== ""),
      usages: ["server"],
      key: privateKey,
    },
    { notBefore, notAfter },
    "self",
  );
  try {
    makeDirectory(folder);
    rmSync(files.certFile, { force: true });
    // The key comes first, so that a crash cannot leave a new certificate next to an old key.
    writeFileSync(files.keyFile, privateKey.export({ type: "sec1", format: "pem" }), {
      mode: KEY_MODE,
      flush: true,
    });
    logger.info({ path: files.keyFile }, "created key file");
    writeFileSync(files.certFile, certificate, { flush: true });
    syncPath(folder);
    logger.info({ path: files.certFile }, "created cert file");
  } catch (error) {
    throw new EnvironmentError(
      "certificate_unwritable",
      `cannot write the self-signed certificate to ${folder}: ${getErrorMessage(error)}`,
      { cause: error },
    );
  }
  return files;
}

function hasExpired(certFile: string): boolean {
  try {
    return new X509Certificate(readFileSync(certFile)).validToDate.getTime() <= Date.now();
  } catch {
    // Loading the pair fails too, with an error that explains what is wrong with the file.
    return false;
  }
}
