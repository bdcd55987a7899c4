/**
 * Builds a node's TLS settings from the client flags (`--cert-file` etc.) or the peer flags (`--peer-cert-file` etc.).
 * Source: etcd `server/embed/config.go` (`ClientSelfCert`, `PeerSelfCert`, `updateCipherSuites`).
 */
import { join } from "node:path";
import type { Logger } from "pino";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { UsageError } from "#lib/errors.ts";
import { toOpensslCiphers } from "#net/pki/cipher-suites.ts";
import { openClientTls } from "#net/pki/client-tls.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import { type TlsProtocol } from "#net/pki/secure-context.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import type { TlsSide } from "#net/pki/tls.ts";

/** `--auto-tls` resets all other TLS flags, as in etcd. */
const UNTRUSTED: Omit<TlsFlags, "certFile" | "keyFile" | "autoTls"> = {
  clientCertFile: "",
  clientKeyFile: "",
  clientCertAuth: false,
  trustedCaFile: "",
  crlFile: "",
  allowedCommonNames: [],
  allowedHostnames: [],
  skipClientSanVerification: false,
};

export interface SideOptions {
  /** The folder for the self-signed certificate. Default: `fixtures` in the data directory. */
  readonly autoTlsFolder?: string;
  /** Accepts any server certificate on outgoing connections. */
  readonly skipVerification?: boolean;
}

/** @throws UsageError for conflicting flags, EnvironmentError for unusable files. */
export async function openTlsSide(
  which: "client" | "peer",
  config: NodeConfig,
  logger: Logger,
  options: SideOptions = {},
): Promise<TlsSide> {
  const protocol: TlsProtocol = {
    minVersion: config.tlsMinVersion,
    maxVersion: config.tlsMaxVersion,
    ciphers: toOpensslCiphers(config.cipherSuites),
  };
  const given = which === "client" ? config.clientTls : config.peerTls;
  const automatic = given.autoTls && hasNoCertificate(given);
  if (given.autoTls && !automatic) logger.warn(`ignoring ${which} auto TLS since certs given`);
  const folder = options.autoTlsFolder ?? join(config.dataDir, "fixtures", which);
  const flags = automatic ? await buildAutoTlsFlags(which, given, folder, config, logger) : given;

  const pair = toKeyPairFiles(
    flags.certFile,
    flags.keyFile,
    "KeyFile and CertFile must both be present",
    which,
  );
  const clientPair = toKeyPairFiles(
    flags.clientCertFile,
    flags.clientKeyFile,
    "ClientKeyFile and ClientCertFile must both be present or both absent",
    which,
  );
  const allowed = { commonNames: flags.allowedCommonNames, hostnames: flags.allowedHostnames };
  const trustedCaFile = flags.trustedCaFile || undefined;
  const server =
    pair === undefined
      ? undefined
      : openServerTls(
          {
            files: pair,
            trustedCaFile,
            clientCertAuth: flags.clientCertAuth,
            crlFile: flags.crlFile || undefined,
            allowed,
            checkRemoteHost: which === "peer" && !flags.skipClientSanVerification,
            protocol,
          },
          logger,
        );
  const client = openClientTls(
    {
      files: clientPair ?? pair,
      trustedCaFile,
      skipVerification: automatic || options.skipVerification === true,
      allowed,
      protocol,
    },
    logger,
  );
  return { server, client };
}

/** True when no certificate is given. */
export function hasNoCertificate({ certFile, keyFile }: TlsFlags): boolean {
  return certFile === "" && keyFile === "";
}

async function buildAutoTlsFlags(
  which: "client" | "peer",
  given: TlsFlags,
  folder: string,
  config: NodeConfig,
  logger: Logger,
): Promise<TlsFlags> {
  if (given.clientCertAuth || given.trustedCaFile !== "" || given.crlFile !== "") {
    logger.warn(
      { folder },
      `${which} auto TLS does not verify client certificates; use certificate files to authenticate clients`,
    );
  }
  const urls =
    which === "peer" ? config.listenPeerUrls : [...config.listenClientUrls, ...config.listenClientHttpUrls];
  const hosts = urls.filter(({ scheme }) => scheme === "http" || scheme === "https").map(({ host }) => host);
  const files = await ensureSelfSigned(folder, hosts, config.selfSignedCertValidityYears, logger);
  return { ...UNTRUSTED, ...files, autoTls: true };
}

function toKeyPairFiles(
  certFile: string,
  keyFile: string,
  problem: string,
  which: "client" | "peer",
): KeyPairFiles | undefined {
  if (certFile === "" && keyFile === "") return undefined;
  if (certFile === "" || keyFile === "") {
    const missing = certFile === "" ? "certificate" : "key";
    throw new UsageError(
      `${problem}[key: ${keyFile}, cert: ${certFile}]: the ${missing} of the ${which} side is missing`,
    );
  }
  return { certFile, keyFile };
}
