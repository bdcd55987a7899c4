/** The certificates of the agent's port: the member's own if the cluster has a peer CA, and otherwise derived ones. */
import type { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import type { Logger } from "pino";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { type AllowedNames, createNameCheck } from "#net/pki/certificate-names.ts";
import { toOpensslCiphers } from "#net/pki/cipher-suites.ts";
import { openClientTls } from "#net/pki/client-tls.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import { checkNotRevoked, openRevocations } from "#net/pki/revocation.ts";
import { DEFAULT_PROTOCOL, type TlsProtocol } from "#net/pki/secure-context.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import type { ClientTls, ServerTls } from "#net/pki/tls.ts";
import type { MemberSettings } from "../member/settings/agent-settings.ts";

/** The files with which a caller reaches a cluster that has its own peer CA. */
export interface PeerFiles extends KeyPairFiles {
  /** The default is the system's trust store. */
  readonly caFile?: string | undefined;
  readonly crlFile?: string | undefined;
}

export interface CallerTls extends ClientTls {
  /**
   * Whether the certificates are the operator's own. If they are derived, the members' peer ports may or may not use
   * the same CA.
   */
  readonly hasOwnCa: boolean;
  /** Checks a certificate whose chain has been verified. @throws Error if it is revoked, or its name is not allowed. */
  readonly check: (certificate: X509Certificate) => void;
  readonly isFromOtherToken: (certificate: X509Certificate) => boolean;
}

export interface PortTls {
  readonly server: ServerTls;
  readonly caller: CallerTls;
}

const ANY_NAME: AllowedNames = { commonNames: [], hostnames: [] };

/**
 * Returns the absolute paths of the operator's peer certificate files. Returns undefined if the operator has no peer
 * CA, which is the case with plain URLs, automatic TLS or derived certificates.
 */
export function findPeerFiles({
  peerTls,
  listenPeerUrls,
  derivedTls,
}: MemberSettings): PeerFiles | undefined {
  if (derivedTls.peer) return undefined;
  const { certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile, crlFile, clientCertAuth } =
    peerTls;
  const servesTls =
    certFile !== "" && listenPeerUrls.some(({ scheme }) => scheme === "https" || scheme === "unixs");
  if (!servesTls || (trustedCaFile === "" && !clientCertAuth)) return undefined;
  return {
    certFile: resolve(clientCertFile || certFile),
    keyFile: resolve(clientKeyFile || keyFile),
    caFile: trustedCaFile === "" ? undefined : resolve(trustedCaFile),
    crlFile: crlFile === "" ? undefined : resolve(crlFile),
  };
}

/**
 * Loads or derives the certificates with which the agent serves its port and calls other agents. Unlike the member, the
 * port does not compare a caller's address with its certificate, because operators call from other machines.
 * @throws EnvironmentError naming an unusable file, or the errors of `openKey`.
 */
export async function openPortTls(
  member: MemberSettings,
  openKey: () => TokenKey,
  logger: Logger,
): Promise<PortTls> {
  const files = findPeerFiles(member);
  if (files === undefined) {
    const hosts = member.advertisePeerUrls.flatMap((url) => parseDialTarget(url)?.host || []);
    return deriveTls(openKey(), hosts.map(withoutZone));
  }
  const { peerTls, tlsMinVersion, tlsMaxVersion, cipherSuites } = member;
  const protocol = {
    minVersion: tlsMinVersion,
    maxVersion: tlsMaxVersion,
    ciphers: toOpensslCiphers(cipherSuites),
  };
  const allowed = { commonNames: peerTls.allowedCommonNames, hostnames: peerTls.allowedHostnames };
  const caller = openPeerFiles(files, allowed, protocol, logger);
  const server = openServerTls(
    { files: peerTls, trustedCaFile: files.caFile, clientCertAuth: true, protocol },
    logger,
  );
  // etcd closes the connection of a revoked client silently. Throwing at once sends an alert, which tells the caller why.
  const admit: ServerTls["admit"] = (socket) => {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) throw new Error("tls: client didn't provide a certificate");
    caller.check(certificate);
    return undefined;
  };
  return { caller, server: { ...server, admit } };
}

/**
 * Loads or derives the certificates with which an operator's command calls the agents.
 * @param files Undefined for a cluster without a peer CA.
 * @throws EnvironmentError naming an unusable file.
 */
export async function openOperatorTls(
  files: PeerFiles | undefined,
  key: TokenKey,
  logger: Logger,
): Promise<CallerTls> {
  if (files !== undefined) return openPeerFiles(files, ANY_NAME, DEFAULT_PROTOCOL, logger);
  return (await deriveTls(key, [])).caller;
}

function openPeerFiles(
  files: PeerFiles,
  allowed: AllowedNames,
  protocol: TlsProtocol,
  logger: Logger,
): CallerTls {
  const { caFile: trustedCaFile, crlFile } = files;
  const checkName = createNameCheck(allowed);
  const readRevoked = crlFile === undefined ? undefined : openRevocations(crlFile, logger);
  return {
    ...openClientTls({ files, trustedCaFile, skipVerification: false, allowed: ANY_NAME, protocol }, logger),
    hasOwnCa: true,
    check(certificate) {
      checkName?.(certificate);
      if (readRevoked !== undefined) checkNotRevoked(readRevoked(), certificate);
    },
    isFromOtherToken: () => false,
  };
}

async function deriveTls(key: TokenKey, hosts: readonly string[]): Promise<PortTls> {
  const { DerivedAuthority } = await import("../tls/derived-authority.ts");
  const authority = new DerivedAuthority(key, "peer CA");
  const pems = await authority.issue({ commonName: "quorate agent", hosts, usages: ["server", "client"] });
  // Use TLS 1.3 and ignore the member's cipher suites, which may all be for RSA keys while these keys are ECDSA.
  const material = { ...pems, minVersion: "TLSv1.3" } as const;
  const secureContext = loadNodeTls().createSecureContext(material);
  return {
    server: { clientCertAuth: true, material: () => material, admit: () => undefined },
    caller: {
      // Every machine can issue a certificate for any host, so checking the host name would add nothing and would break
      // aliases.
      options: () => ({ secureContext, checkServerIdentity: () => undefined }),
      hasOwnCa: false,
      check: () => undefined,
      isFromOtherToken: (certificate) => authority.isFromOtherToken(certificate),
    },
  };
}
