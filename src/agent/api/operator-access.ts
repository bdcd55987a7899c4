/** Chooses the certificates with which an operator's command calls the agents and the members' peer URLs. */
import { UsageError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import type { AgentNetwork } from "../network.ts";
import { AgentClient } from "./agent-client.ts";
import { findLocalAgent, type LocalAgent, openRecordedKey } from "./local-agent.ts";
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
    const isRecorded = values.peerKey === "" && files?.keyFile === local?.record?.peerFiles?.keyFile;
    if (files === undefined || !isRecorded) return openOperatorTls(files, key, silentLogger);
    const keyFile = openRecordedKey(local, files.keyFile, "--peer-cacert, --peer-cert and --peer-key");
    return openOperatorTls({ ...files, keyFile }, key, silentLogger);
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
