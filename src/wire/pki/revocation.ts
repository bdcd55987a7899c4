/**
 * A list of revoked certificates, as `--client-crl-file` names it. As in etcd only serial numbers count: neither who
 * signed the list nor its dates. OpenSSL's own check (`crl` of node:tls) would refuse everybody once a list is past its
 * date, or where it has none for an intermediate authority. Source: etcd `client/pkg/transport/listener_tls.go`
 * `checkCRL`.
 */
import type { X509Certificate } from "node:crypto";
import type { Logger } from "../../lib/logger.ts";
import { type Reloading, reloading } from "./reloading.ts";

/** No chain is longer; one that goes round would be. */
const CHAIN_MAX = 16;

/** Serial numbers. @throws EnvironmentError when the file holds no list (PEM or DER). */
export async function openRevocations(
  crlFile: string,
  logger: Logger,
): Promise<Reloading<ReadonlySet<bigint>>> {
  // Only needed here, and slow to load.
  const { revokedSerials } = await import("./revocation-list.ts");
  return reloading(
    [crlFile],
    ([content = Buffer.alloc(0)]) => revokedSerials({ path: crlFile, content }),
    logger,
  );
}

/** @throws Error in etcd's words, when the certificate or one of those above it is on the list. */
export function refuseRevoked(revoked: ReadonlySet<bigint>, leaf: X509Certificate): void {
  let certificate: X509Certificate | undefined = leaf;
  for (let depth = 0; certificate !== undefined && depth < CHAIN_MAX; depth++) {
    const { serialNumber } = certificate;
    if (revoked.has(BigInt(`0x${serialNumber}`))) {
      throw new Error(`transport: certificate serial ${serialNumber.toLowerCase()} revoked`);
    }
    certificate = certificate.issuerCertificate;
  }
}
