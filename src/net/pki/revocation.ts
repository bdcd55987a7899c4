/**
 * Checks clients against `--client-crl-file`. Like etcd, it compares only serial numbers and ignores the list's signer
 * and dates. OpenSSL's own check (`crl` in node:tls) would reject every client once a list has expired, or if an
 * intermediate CA has no list. Source: etcd `client/pkg/transport/listener_tls.go` `checkCRL`.
 */
import type { X509Certificate } from "node:crypto";
import type { Logger } from "pino";
import { parseRevokedSerials } from "./parse-revocations.ts";
import { loadWithReload, type Reloading } from "./reloading.ts";

/** This bound stops the walk through a circular chain. */
const CHAIN_MAX = 16;

/** Loads the revoked serial numbers. @throws EnvironmentError if the file is not a revocation list in PEM or DER. */
export function openRevocations(crlFile: string, logger: Logger): Reloading<ReadonlySet<bigint>> {
  return loadWithReload(
    [crlFile],
    ([content = Buffer.alloc(0)]) => parseRevokedSerials({ path: crlFile, content }),
    logger,
  );
}

/** @throws Error with etcd's text if the certificate or one of its issuers is revoked. */
export function checkNotRevoked(revoked: ReadonlySet<bigint>, leaf: X509Certificate): void {
  let certificate: X509Certificate | undefined = leaf;
  for (let depth = 0; certificate !== undefined && depth < CHAIN_MAX; depth++) {
    const { serialNumber } = certificate;
    if (revoked.has(BigInt(`0x${serialNumber}`))) {
      throw new Error(`transport: certificate serial ${serialNumber.toLowerCase()} revoked`);
    }
    certificate = certificate.issuerCertificate;
  }
}
