/** Server-side TLS options and client certificate checks. Source: etcd `client/pkg/transport/listener.go`. */
import type { X509Certificate } from "node:crypto";
import type { SecureContextOptions } from "node:tls";
import type { Logger } from "pino";
import { type AllowedNames, createNameCheck } from "./certificate-names.ts";
import { checkKeyPair, type KeyPairFiles, listUnrooted, parsePemCertificates } from "./key-pair.ts";
import { loadWithReload } from "./reloading.ts";
import { checkRemoteHost } from "./remote-host.ts";
import { checkNotRevoked, openRevocations } from "./revocation.ts";
import { allowShortKeys, checkContext, DEFAULT_PROTOCOL, type TlsProtocol } from "./secure-context.ts";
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
      const authorities = trustedCaFile && ca && listAuthorities(trustedCaFile, ca);
      const settings = {
        ...checkKeyPair(files, { cert, key }, logger),
        ...(clientCertAuth && { ca: authorities || loadSystemAuthorities() }),
        ...protocol,
        ciphers: allowShortKeys(protocol.ciphers),
      };
      checkContext(settings, paths);
      return settings;
    },
    logger,
  );
  return { clientCertAuth, material, admit: createAdmissionCheck(options, clientCertAuth, logger) };
}

const CLIENT_USAGE = "1.3.6.1.5.5.7.3.2";
/** `openssl x509 -addtrust clientAuth` appends these bytes to a certificate: a sequence with a list of that one usage. */
const TRUST_FOR_CLIENTS = Buffer.from("300c300a06082b06010505070302", "hex");

/**
 * Go trusts an intermediate CA without its root. Node's server ignores
 * `allowPartialTrustChain`, but OpenSSL also ends a chain at a certificate that is marked as trusted.
 */
function listAuthorities(path: string, pem: Buffer): (string | Buffer)[] {
  const certificates = parsePemCertificates(path, pem);
  // The mark also overrides the certificate's own usages, which Go checks.
  const unrooted = listUnrooted(certificates).filter((each) => each.keyUsage?.includes(CLIENT_USAGE) ?? true);
  const marked = unrooted.map(({ raw }) => {
    const body = Buffer.concat([raw, TRUST_FOR_CLIENTS])
      .toString("base64")
      .replaceAll(/.{1,64}/g, "$&\n");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${body}-----END TRUSTED CERTIFICATE-----\n`;
  });
  // Of two copies of a certificate, OpenSSL keeps the first.
  return [...marked, pem];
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
