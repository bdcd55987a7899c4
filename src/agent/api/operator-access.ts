/** Chooses the certificates with which an operator's command calls the agents and the members. */

import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import {
  type MemberCredentials,
  type OperatorAccess,
  openClientAccess,
  openOperatorAccess,
} from "#etcd-api/client/member-credentials.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { UsageError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import type { AgentNetwork } from "../machine.ts";
import { AgentClient } from "./agent-client.ts";
import { findLocalAgent, type LocalAgent, openRecordedFile } from "./local-agent.ts";
import type { PortRecord } from "./port-record.ts";
import { type CallerTls, openOperatorTls, type PeerFiles } from "./port-tls.ts";

/** The values of `--peer-cacert`, `--peer-cert` and `--peer-key`, each empty if it is not set. */
type PeerTlsValues = Readonly<Record<"peerCacert" | "peerCert" | "peerKey", string>>;

export interface AgentAccess {
  readonly network: AgentNetwork;
  /** The local socket, if there is one, and the values of `--machine`. */
  readonly addresses: readonly string[];
  readonly local: LocalAgent | undefined;
  /** @throws EnvironmentError naming an unusable file. */
  readonly openTls: () => Promise<CallerTls>;
}

/**
 * Finds the local agent, and prepares a client for calling agents.
 * @throws UsageError, or RefusedError or EnvironmentError if a file or the directory that a flag names is unusable.
 */
export async function openAgentAccess(
  key: TokenKey,
  values: PeerTlsValues & {
    readonly machine?: readonly string[];
    readonly dataDir?: string;
    readonly allowsStoppedAgent?: boolean;
  },
): Promise<AgentAccess> {
  const { dataDir, machine = [] } = values;
  const local = findLocalAgent(key, dataDir, values.allowsStoppedAgent);
  const files = choosePeerFiles(values, local?.record);
  let tls: Promise<CallerTls> | undefined;
  const loadTls = async (): Promise<CallerTls> => {
    const pinned = files && pinPeerFiles(files, values, local);
    return openOperatorTls(pinned, key, silentLogger);
  };
  const openTls = (): Promise<CallerTls> => (tls ??= loadTls());
  // With a local agent, load the files now only if flags name them. The member's own files may be what is broken, and
  // the local socket works without them.
  const areFilesNeeded = local === undefined || values.peerCert !== "" || values.peerCacert !== "";
  if (files !== undefined && areFilesNeeded) await openTls();
  return {
    network: new AgentClient({ openKey: () => key, openTls }),
    addresses: local?.socketPath === undefined ? machine : [local.socketPath, ...machine],
    local,
    openTls,
  };
}

/** Opens the files that come from the local agent's record. Those that the operator has named need no check. */
function pinPeerFiles(files: PeerFiles, values: PeerTlsValues, local: LocalAgent | undefined): PeerFiles {
  const recorded = Object.values(local?.record?.peerFiles ?? {});
  const pin = (path: string, flag = ""): string =>
    flag === "" && recorded.includes(path)
      ? openRecordedFile(local, path, "--peer-cacert, --peer-cert and --peer-key")
      : path;
  return {
    keyFile: pin(files.keyFile, values.peerKey),
    certFile: pin(files.certFile, values.peerCert),
    caFile: files.caFile && pin(files.caFile, values.peerCacert),
    crlFile: files.crlFile && pin(files.crlFile),
  };
}

/** Returns the peer certificate files to use, or undefined if the certificates are derived from the secret. */
function choosePeerFiles(
  { peerCacert, peerCert, peerKey }: PeerTlsValues,
  record: PortRecord | undefined,
): PeerFiles | undefined {
  if ((peerCert === "") !== (peerKey === ""))
    throw new UsageError("--peer-cert and --peer-key must be set together");
  // If the local agent records no peer files, ignore the ETCD_PEER_ variables. A member with plain peer URLs ignores
  // them too, and only its agent knows that.
  const isDerived = record !== undefined && record.peerFiles === undefined;
  const variables = isDerived ? {} : process.env;
  const read = (name: string): string | undefined => variables[`ETCD_PEER_${name}_FILE`] || undefined;
  const local = record?.peerFiles;
  const caFile = peerCacert || read("TRUSTED_CA") || local?.caFile;
  if (caFile === undefined && peerCert === "" && local === undefined) return undefined;
  const certFile = peerCert || read("CLIENT_CERT") || read("CERT") || local?.certFile;
  const keyFile = peerKey || read("CLIENT_KEY") || read("KEY") || local?.keyFile;
  if (certFile !== undefined && keyFile !== undefined)
    return { caFile, certFile, keyFile, crlFile: read("CRL") ?? local?.crlFile };
  throw new UsageError(`the agents require a certificate from the CA in ${caFile}`, {
    advice: "set --peer-cert and --peer-key",
  });
}

export interface MemberAccess extends OperatorAccess {
  /** Whether the certificates come from the secret, and not from files. */
  readonly isDerived: boolean;
}

/**
 * Chooses the credentials for the members' client URLs: the certificate files from the flags, or else the local agent's
 * files, or else a certificate derived from the secret.
 * @throws the same errors as `openOperatorAccess`.
 */
export async function openMemberAccess(
  key: TokenKey,
  credentials: MemberCredentials,
  local = findLocalAgent(key),
): Promise<MemberAccess> {
  const recorded = hasTlsSettings(credentials) ? undefined : local?.record?.clientFiles;
  const pin = (path: string): string => openRecordedFile(local, path, "--cacert, --cert and --key");
  const chosen =
    recorded === undefined
      ? credentials
      : {
          ...credentials,
          ...recorded,
          key: pin(recorded.key),
          cert: pin(recorded.cert),
          cacert: pin(recorded.cacert),
        };
  if (hasTlsSettings(chosen)) return { ...openOperatorAccess(chosen), isDerived: false };
  const { user } = openClientAccess(chosen);
  return {
    user,
    tls: await deriveClientTls(key, "client CA"),
    allowsClient: (url) => user === undefined || chosen.insecureTransport || isSecure(url),
    isDerived: true,
  };
}

/** Returns the advice for a failed TLS handshake with a member. */
export function explainCertificates({ isDerived }: Pick<MemberAccess, "isDerived">): string {
  return isDerived
    ? "if the cluster has its own CA for clients, set --cacert, --cert and --key, or run the command as root on a member; otherwise check that the join URL is the current one"
    : "check --cacert, --cert and --key, and their ETCDCTL_ variables; leave them all out unless the cluster has its own CA for clients";
}

function hasTlsSettings({ cacert, cert, key, insecureSkipTlsVerify }: MemberCredentials): boolean {
  return cacert !== "" || cert !== "" || key !== "" || insecureSkipTlsVerify;
}

/**
 * etcd uses the certificate's common name as the user name, so the caller needs no password if authentication is
 * enabled.
 */
const ROOT_USER = "root";

/**
 * Issues a certificate with which a holder of the secret calls the members. It exists only in memory. The connection
 * trusts only the derived CA, and the previous secret's CA if the key has one.
 */
export async function deriveClientTls(key: TokenKey, purpose: "peer CA" | "client CA"): Promise<ClientTls> {
  const { DerivedAuthority } = await import("../tls/derived-authority.ts");
  const authority = new DerivedAuthority(key, purpose);
  const identity = await authority.issue({ commonName: ROOT_USER, hosts: [], usages: ["client"] });
  const secureContext = loadNodeTls().createSecureContext(identity);
  // Skip the host name check. Every machine can issue a certificate for any host, so the check would only break
  // aliases. An application still cannot pose as a member, because its certificate is not valid for a server.
  return { options: () => ({ secureContext, checkServerIdentity: () => undefined }) };
}
