/** Server-side TLS options and client certificate checks. Source: etcd `client/pkg/transport/listener.go`. */
import type { X509Certificate } from "node:crypto";
import type { SecureContextOptions } from "node:tls";
import type { Logger } from "pino";
import { type AllowedNames, createNameCheck } from "./certificate-names.ts";
import {
  checkKeyPair,
  findMissingIssuer,
  type KeyPairFiles,
  parsePemCertificate,
  parsePemCertificates,
} from "./key-pair.ts";
import { loadWithReload } from "./reloading.ts";
import { checkRemoteHost } from "./remote-host.ts";
import { checkNotRevoked, openRevocations } from "./revocation.ts";
import { checkContext, DEFAULT_PROTOCOL, type TlsProtocol } from "./secure-context.ts";
import type { ServerTls } from "./tls.ts";
import { loadSystemAuthorities } from "./trust.ts";

export interface ServerTlsOptions {
  readonly files: KeyPairFiles;
  /** The CAs that verify clients. If set, every client needs a certificate, as in etcd. */
  readonly trustedCaFile: string | undefined;
  /** Requires client certificates. Without `trustedCaFile`, the system's trust store verifies them. */
  readonly clientCertAuth?: boolean;
  readonly crlFile?: string | undefined;
  readonly allowed?: AllowedNames;
  /** Requires a client to connect from a host that its certificate names. */
  readonly checkRemoteHost?: boolean;
  readonly protocol?: TlsProtocol;
}

/**
 * Loads a server's TLS files, which are reloaded whenever they change.
 * @throws EnvironmentError naming the unreadable or unusable file.
 */
export function openServerTls(options: ServerTlsOptions, logger: Logger): ServerTls {
  const { files, trustedCaFile, protocol = DEFAULT_PROTOCOL } = options;
  const clientCertAuth = options.clientCertAuth === true || trustedCaFile !== undefined;
  const paths = [files.certFile, files.keyFile, ...(trustedCaFile === undefined ? [] : [trustedCaFile])];
  const material = loadWithReload(
    paths,
    ([cert = Buffer.alloc(0), key = Buffer.alloc(0), ca]): SecureContextOptions => {
      const settings = {
        ...checkKeyPair(files, { cert, key }, logger),
        ...(clientCertAuth && { ca: ca ?? loadSystemAuthorities() }),
        ...protocol,
      };
      if (trustedCaFile !== undefined && ca !== undefined) parsePemCertificate(trustedCaFile, ca);
      checkContext(settings, paths);
      if (trustedCaFile !== undefined && ca !== undefined) warnIfRootMissing(trustedCaFile, ca, logger);
      return settings;
    },
    logger,
  );
  return { clientCertAuth, material, admit: createAdmissionCheck(options, clientCertAuth, logger) };
}

/** Go trusts an intermediate CA by itself, but Node's server needs the chain up to the root. */
function warnIfRootMissing(path: string, pem: Buffer, logger: Logger): void {
  const missing = findMissingIssuer(parsePemCertificates(path, pem));
  if (missing === undefined) return;
  logger.warn(
    { "trusted-ca-file": path, missing },
    "clients will be rejected: append the missing issuer's certificate to the trusted CA file",
  );
}

function createAdmissionCheck(
  { allowed, crlFile, checkRemoteHost: byAddress = false }: ServerTlsOptions,
  clientCertAuth: boolean,
  logger: Logger,
): ServerTls["admit"] {
  const checkName = allowed === undefined ? undefined : createNameCheck(allowed);
  const revoked = crlFile === undefined ? undefined : openRevocations(crlFile, logger);
  if (!clientCertAuth || (checkName === undefined && revoked === undefined && !byAddress)) {
    return () => undefined;
  }
  const checkOnceSecure = async (
    certificate: X509Certificate,
    address: string | undefined,
  ): Promise<void> => {
    // A Unix socket has no remote address.
    if (byAddress && address !== undefined) await checkRemoteHost(certificate, address);
    if (revoked !== undefined) checkNotRevoked(revoked(), certificate);
  };
  return (socket) => {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) throw new Error("tls: client didn't provide a certificate");
    checkName?.(certificate);
    return checkOnceSecure(certificate, socket.remoteAddress);
  };
}
