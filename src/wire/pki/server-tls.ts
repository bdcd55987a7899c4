/** Server-side TLS options and client certificate checks. Source: etcd `client/pkg/transport/listener.go`. */
import type { X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";
import { type AllowedNames, nameCheck } from "./allowed-names.ts";
import { authoritiesIn, machineAuthorities } from "./authorities.ts";
import { certificatesIn, checkKeyPair, type KeyPairFiles, missingIssuer } from "./key-pair.ts";
import { reloading, unusable } from "./reloading.ts";
import { checkRemoteHost } from "./remote-host.ts";
import { openRevocations, refuseRevoked } from "./revocation.ts";
import type { ServerTls } from "./tls.ts";

/** What both sides of a handshake agree on. */
export interface TlsProtocol {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  /** undefined: the newest there is. */
  readonly maxVersion: "TLSv1.2" | "TLSv1.3" | undefined;
  /** OpenSSL's names; undefined: its own choice. */
  readonly ciphers: string | undefined;
}

export const DEFAULT_PROTOCOL: TlsProtocol = {
  minVersion: "TLSv1.2",
  maxVersion: undefined,
  ciphers: undefined,
};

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

/** @throws EnvironmentError naming the unreadable or unusable file. */
export async function openServerTls(options: ServerTlsOptions, logger: Logger): Promise<ServerTls> {
  const { files, trustedCaFile, protocol = DEFAULT_PROTOCOL } = options;
  const clientCertAuth = options.clientCertAuth === true || trustedCaFile !== undefined;
  const paths = [files.certFile, files.keyFile, ...(trustedCaFile === undefined ? [] : [trustedCaFile])];
  const material = reloading(
    paths,
    ([cert = Buffer.alloc(0), key = Buffer.alloc(0), ca]): SecureContextOptions => {
      const settings = {
        ...checkKeyPair(files, { cert, key }, logger),
        ...(clientCertAuth ? { ca: caOf(trustedCaFile, ca) } : {}),
        ...contextOptions(protocol),
      };
      tryContext(settings, paths);
      if (trustedCaFile !== undefined && ca !== undefined) warnOfMissingRoot(trustedCaFile, ca, logger);
      return settings;
    },
    logger,
  );
  return { clientCertAuth, material, admit: await admission(options, clientCertAuth, logger) };
}

/** Go trusts an intermediate CA by itself, but Node's server needs the chain up to the root. */
function warnOfMissingRoot(path: string, pem: Buffer, logger: Logger): void {
  const missing = missingIssuer(certificatesIn(path, pem));
  if (missing === undefined) return;
  logger.warn(
    "clients will be refused: append the certificate of the authority above to the trusted CA file",
    {
      "trusted-ca-file": path,
      missing,
    },
  );
}

/** @throws EnvironmentError when OpenSSL cannot work with it. */
export function tryContext(options: SecureContextOptions, paths: readonly string[]): void {
  try {
    createSecureContext(options);
  } catch (error) {
    throw unusable(paths.join(", "), messageOf(error), error);
  }
}

/** @param pem What the file holds. */
export function caOf(path: string | undefined, pem: Buffer | undefined): Buffer | string[] {
  return path === undefined || pem === undefined ? machineAuthorities() : authoritiesIn(path, pem);
}

export function contextOptions({ minVersion, maxVersion, ciphers }: TlsProtocol): SecureContextOptions {
  return {
    minVersion,
    ...(maxVersion === undefined ? {} : { maxVersion }),
    ...(ciphers === undefined ? {} : { ciphers }),
  };
}

async function admission(
  { allowed, crlFile, checkRemoteHost: byAddress = false }: ServerTlsOptions,
  clientCertAuth: boolean,
  logger: Logger,
): Promise<ServerTls["admit"]> {
  const checkName = allowed === undefined ? undefined : nameCheck(allowed);
  const revoked = crlFile === undefined ? undefined : await openRevocations(crlFile, logger);
  if (!clientCertAuth || (checkName === undefined && revoked === undefined && !byAddress)) {
    return () => undefined;
  }
  const checkOnceSecure = async (
    certificate: X509Certificate,
    address: string | undefined,
  ): Promise<void> => {
    // A Unix socket has no remote address.
    if (byAddress && address !== undefined) await checkRemoteHost(certificate, address);
    if (revoked !== undefined) refuseRevoked(revoked(), certificate);
  };
  return (socket) => {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) throw new Error("tls: client didn't provide a certificate");
    checkName?.(certificate);
    return checkOnceSecure(certificate, socket.remoteAddress);
  };
}
