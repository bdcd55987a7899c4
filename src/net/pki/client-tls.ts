/** Client-side TLS options. Source: etcd `client/pkg/transport/listener.go` `ClientConfig`. */
import { X509Certificate } from "node:crypto";
import type { SecureContext } from "node:tls";
import type { Logger } from "pino";
import { toError } from "#lib/errors.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import {
  type AllowedNames,
  createNameCheck,
  listCertificateNames,
  matchesHost,
} from "./certificate-names.ts";
import { checkKeyPair, type KeyPairFiles, parsePemCertificate } from "./key-pair.ts";
import { loadWithReload } from "./reloading.ts";
import { allowShortKeys, checkContext, DEFAULT_PROTOCOL, type TlsProtocol } from "./secure-context.ts";
import type { ClientTls, TlsFiles } from "./tls.ts";
import { loadSystemAuthorities } from "./trust.ts";

export interface ClientTlsOptions {
  /** The client certificate, for servers that request one. */
  readonly files: KeyPairFiles | undefined;
  /** The CAs that verify servers. The default is the system's trust store. */
  readonly trustedCaFile: string | undefined;
  /** Accepts any server certificate, as `--auto-tls` requires. */
  readonly skipVerification: boolean;
  readonly allowed: AllowedNames;
  readonly protocol?: TlsProtocol;
}

/**
 * Loads a client's TLS files, which are reloaded whenever they change.
 * @param logger Short commands pass none, so that they need not load pino.
 * @throws EnvironmentError naming the unreadable or unusable file.
 */
export function openClientTls(options: ClientTlsOptions, logger?: Logger): ClientTls {
  const { files, trustedCaFile, skipVerification, protocol = DEFAULT_PROTOCOL } = options;
  const paths = [trustedCaFile, files?.certFile, files?.keyFile].filter((path) => path !== undefined);
  const material = loadWithReload(
    paths,
    (contents) => {
      const ca = trustedCaFile === undefined ? undefined : contents[0];
      const [cert = Buffer.alloc(0), key = Buffer.alloc(0)] = contents.slice(ca === undefined ? 0 : 1);
      const settings = {
        ...(files === undefined ? {} : checkKeyPair(files, { cert, key }, logger)),
        ca,
        // An intermediate CA is trusted without its root, as in Go.
        allowPartialTrustChain: true,
        ...protocol,
        ciphers: allowShortKeys(protocol.ciphers),
      };
      if (trustedCaFile !== undefined && ca !== undefined) parsePemCertificate(trustedCaFile, ca);
      if (paths.length > 0) checkContext(settings, paths);
      // The context is created on first use, because the system's trust store is slow to load.
      let context: SecureContext | undefined;
      return () => {
        context ??= loadNodeTls().createSecureContext(
          ca !== undefined || skipVerification ? settings : { ...settings, ca: loadSystemAuthorities() },
        );
        return context;
      };
    },
    logger,
  );
  const checkName = createNameCheck(options.allowed);
  const checkServerIdentity = (host: string, { raw }: { readonly raw: Buffer }): Error | undefined => {
    const certificate = new X509Certificate(raw);
    try {
      if (!matchesHost(certificate, host)) throw new Error(describeHostMismatch(certificate, host));
      checkName?.(certificate);
      return undefined;
    } catch (error) {
      return toError(error);
    }
  };
  return {
    options: () => ({
      secureContext: material()(),
      rejectUnauthorized: !skipVerification,
      checkServerIdentity,
    }),
  };
}

function describeHostMismatch(certificate: X509Certificate, host: string): string {
  const names = listCertificateNames(certificate);
  return names.length === 0
    ? `x509: certificate is not valid for any names, but wanted to match ${host}`
    : `x509: certificate is valid for ${names.join(", ")}, not ${host}`;
}

/**
 * Also accepts certificates for `name`. With SRV discovery, a certificate may name the domain instead of the host.
 * @param isTrustedHost Whether a certificate for this host alone is enough.
 */
export function withAcceptedName(
  name: string,
  tls: ClientTls,
  isTrustedHost: (host: string) => boolean = () => true,
): ClientTls {
  return {
    options() {
      const options = tls.options();
      const check = options.checkServerIdentity;
      return {
        ...options,
        checkServerIdentity: (host, certificate) => {
          const mismatch = check?.(name, certificate);
          return mismatch !== undefined && isTrustedHost(host) ? check?.(host, certificate) : mismatch;
        },
      };
    },
  };
}

/**
 * Accepts only certificates for an SRV domain, or for a target inside it. A client that trusts the system's CAs needs
 * this, because anybody can get a certificate for a host of their own, and name that host in a forged record.
 */
export function restrictToDomain(domain: string, tls: ClientTls): ClientTls {
  const suffix = `.${domain.toLowerCase().replace(/\.$/, "")}`;
  // A single label such as `dev` is meant for the search list, and strangers own the hosts in that top-level domain.
  const isShort = !domain.includes(".");
  return withAcceptedName(domain, tls, (host) => !isShort && host.toLowerCase().endsWith(suffix));
}

/**
 * Creates a tool's TLS client settings from the files that the user named.
 * Loads the files. @throws EnvironmentError naming the unreadable or unusable file.
 */
export function openTlsFiles({ caFile, certFile, keyFile }: TlsFiles, skipVerification = false): ClientTls {
  return openClientTls({
    files: certFile === "" ? undefined : { certFile, keyFile },
    trustedCaFile: caFile === "" ? undefined : caFile,
    skipVerification,
    allowed: { commonNames: [], hostnames: [] },
  });
}
