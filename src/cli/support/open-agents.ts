/** The flags with which an operator's command reaches the agents, and the client that is made from them. */
import { accessSync, constants } from "node:fs";
import { isIPv6 } from "node:net";
import { AgentClient } from "#agent/api/agent-client.ts";
import { getSocketPath } from "#agent/api/local-socket.ts";
import { type PortRecord, readPortRecord } from "#agent/api/port-record.ts";
import { type CallerTls, openOperatorTls, type PeerFiles } from "#agent/api/port-tls.ts";
import type { AgentNetwork } from "#agent/ports/network.ts";
import { DEFAULT_AGENT_PORT } from "#agent/rules/contact.ts";
import type { SignedToken } from "#client/signed/signed-token.ts";
import { codeOf, EnvironmentError, isExpected, RefusedError, UsageError } from "#lib/errors.ts";
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import { type FlagValues, list, type MergedGroups, text, withoutVariable } from "#lib/flags/flags.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { dialTarget } from "#wire/client/dial-target.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import { JOIN_URL_FLAGS, joinUrlIn, signedTokenAt } from "./signed-token-at.ts";

export const PEER_TLS_FLAGS = {
  "peer-cacert": text(
    "CA bundle to verify the agents with (PEM); defaults to ETCD_PEER_TRUSTED_CA_FILE, or the local agent's",
    "",
    "FILE",
  ),
  "peer-cert": text(
    "certificate that the members accept from a peer (PEM); defaults to ETCD_PEER_CERT_FILE, or the local agent's",
    "",
    "FILE",
  ),
  "peer-key": text("private key for --peer-cert (PEM)", "", "FILE"),
};

export const AGENT_FLAGS = {
  Cluster: {
    ...JOIN_URL_FLAGS,
    machine: list("machines to start from, instead of asking the discovery service; may be repeated", {
      placeholder: "HOST[:PORT]",
      each: parseMachine,
    }),
    // QUORATE_DATA_DIR names the discovery service's directory.
    "data-dir": withoutVariable(
      text(
        "data directory of this machine's member, to reach its agent locally; defaults to ETCD_DATA_DIR",
        "",
        "DIR",
      ),
    ),
  },
  "If the members have their own peer CA": PEER_TLS_FLAGS,
  "Discovery service": DISCOVERY_TLS_FLAGS,
};

export type AgentValues = FlagValues<MergedGroups<typeof AGENT_FLAGS>>;
type PeerTlsValues = FlagValues<typeof PEER_TLS_FLAGS>;

export interface AgentAccess {
  readonly network: AgentNetwork;
  /** The local socket, if there is one, and the values of `--machine`. */
  readonly addresses: readonly string[];
}

export interface Agents extends AgentAccess {
  readonly token: SignedToken;
  readonly usesService: boolean;
}

interface LocalAgent {
  readonly socketPath: string;
  readonly record: PortRecord | undefined;
}

/** The data directory in deploy/systemd/quorate-node.service. */
const PACKAGED_DATA_DIR = "/var/lib/quorate/node";
/** The service is only a hint, so a command does not wait long for it. */
const SERVICE_TIMEOUT_MS = 5000;
const OPEN_TOKEN =
  "--discovery is an open token, whose members have no agents to ask; check them with `quorate doctor`, " +
  "and after a lost quorum see `quorate docs cluster/lost-quorum without-a-join-url`";

/** Sends nothing yet. @throws the errors of `signedTokenAt` and `openAgentAccess`. */
export async function openAgents(
  values: AgentValues & { readonly accessKeyFile?: string },
  signal: AbortSignal,
): Promise<Agents> {
  const token = signedTokenAt(joinUrlIn(values), values, OPEN_TOKEN, {
    signal,
    timeoutMs: SERVICE_TIMEOUT_MS,
  });
  return { ...(await openAgentAccess(token.key, values)), token, usesService: values.machine.length === 0 };
}

/** @throws UsageError; RefusedError or EnvironmentError if a file or the directory that a flag names is unusable. */
export async function openAgentAccess(
  key: TokenKey,
  values: PeerTlsValues & Partial<Pick<AgentValues, "machine" | "dataDir">>,
): Promise<AgentAccess> {
  const { dataDir = "", machine = [] } = values;
  const local = dataDir === "" ? findLocalAgent(key.token) : readLocalAgent(dataDir, key.token);
  const files = choosePeerFiles(values, local?.record);
  let tls: Promise<CallerTls> | undefined;
  const openTls = (): Promise<CallerTls> => (tls ??= openOperatorTls(files, key, silentLogger));
  // The member's own files may be the very problem, and the local socket works without them.
  if (local === undefined || values.peerCert !== "" || values.peerCacert !== "") await openTls();
  return {
    network: new AgentClient({ openKey: () => key, openTls }),
    addresses: local === undefined ? machine : [local.socketPath, ...machine],
  };
}

function findLocalAgent(token: string): LocalAgent | undefined {
  try {
    return readLocalAgent(process.env["ETCD_DATA_DIR"] || PACKAGED_DATA_DIR, token);
  } catch (error) {
    if (isExpected(error)) return undefined;
    throw error;
  }
}

function readLocalAgent(dataDir: string, token: string): LocalAgent {
  const socketPath = getSocketPath(dataDir);
  try {
    accessSync(socketPath, constants.W_OK);
  } catch (cause) {
    if (codeOf(cause) === "EACCES") {
      const advice = "run the command as root, or as the member's user";
      throw new EnvironmentError("agent_unreachable", `cannot open ${socketPath}: permission denied`, {
        advice,
        cause,
      });
    }
    const advice = "check --data-dir, and start `quorate join` on this machine";
    throw new EnvironmentError("agent_unreachable", `no agent runs in ${dataDir}`, { advice, cause });
  }
  const record = readPortRecord(dataDir);
  if (record === undefined || record.token === token) return { socketPath, record };
  throw new RefusedError("other_cluster", `the agent in ${dataDir} has another join URL`, {
    advice: "use the join URL that it was started with, or leave out --data-dir",
  });
}

/** @returns undefined for the certificates that are derived from the secret. */
function choosePeerFiles(
  { peerCacert, peerCert, peerKey }: PeerTlsValues,
  record: PortRecord | undefined,
): PeerFiles | undefined {
  if ((peerCert === "") !== (peerKey === ""))
    throw new UsageError("--peer-cert and --peer-key must be set together");
  // A member with plain peer URLs ignores the variables, which only its agent can tell.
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

/** Returns `HOST:PORT`. */
function parseMachine(given: string): string {
  const host = isIPv6(given) ? `[${given}]` : given;
  const address = /:\d+$/.test(host) ? host : `${host}:${DEFAULT_AGENT_PORT}`;
  if (dialTarget(`https://${address}`)?.port) return address;
  throw new Error(`expected an address such as 10.0.1.11 or infra1.example.com:${DEFAULT_AGENT_PORT}`);
}
