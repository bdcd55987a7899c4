/** Implements `Machine` with an agent's settings, real connections and the real clock. */

import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import type { Logger } from "pino";
import { checkMemberName } from "#discovery-api/client/registration/rules.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import {
  PROTECTION_LEVELS,
  type Protection,
  type ProtectionLevel,
  type Side,
} from "#discovery-api/signed/protection.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getAgentFolder, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { VERSION } from "#lib/version.ts";
import { probeConnection } from "#net/client/probe-connection.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";
import { AgentPort } from "../api/agent-port.ts";
import type { AskAgent, Machine, MemberNetwork, MemberProgram } from "../machine.ts";
import { type ClusterAccess, openClusterAccess } from "../member/cluster-access.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { readProtection } from "../member/settings/rate-protection.ts";
import { EtcdCluster } from "../membership/etcd-cluster.ts";
import { BackupPreviews } from "../recovery/backup-previews.ts";
import { isPlainUrl, listRemoteUrls } from "../rules/contact.ts";
import { openToken, readTokenKey, toPreviousSettings } from "../token/open-token.ts";
import { openReportMemory } from "../token/report-memory.ts";
import { TokenReader } from "../token/token-reader.ts";
import { createAbortableClock } from "./abort.ts";
import { MachineDisk } from "./real-disk.ts";

/**
 * On a new machine, rejects a damaged join URL or an invalid name before anything is written. A machine with data is
 * not checked, because it must start even with a damaged URL.
 */
export function checkFirstStart({ member, token }: AgentSettings, signal: AbortSignal): void {
  if (existsSync(getDataPaths(member).member) || existsSync(getAgentFolder(member.dataDir))) return;
  checkMemberName(member.name);
  openToken(token, signal);
}

/** Creates the machine and its agent's port. The caller opens the port. */
export function createMachine(
  settings: AgentSettings,
  member: MemberProgram,
  logger: Logger,
): { machine: Machine; port: AgentPort } {
  const { name, advertisePeerUrls: peerUrls, dataDir, walDir, quotaBytes } = settings.member;
  const openKey = (): TokenKey => readTokenKey(settings.token);
  const token = settings.token.name ?? "";
  const backupTo = settings.backup.to;
  const port = new AgentPort({ settings, openKey, logger });
  const disk = new MachineDisk({ dataDir, walDir, quotaBytes, token, backupTo, openKey, logger });
  const machine: Machine = {
    get contact() {
      return { name, peerUrls, agentPort: port.port };
    },
    policy: settings.policy,
    protection: readProtection(settings.member, settings.allowsLessProtection),
    settings: settings.shared,
    instance: randomBytes(8).toString("hex"),
    version: VERSION,
    logger,
    disk,
    previews: new BackupPreviews(disk, settings),
    member,
    agents: port.network,
    openMembers: (askAgent, signal) => openMemberNetwork(settings, askAgent, signal),
    clock: createAbortableClock,
  };
  return { machine, port };
}

export function createTokenReader(
  { token, member }: Pick<AgentSettings, "token" | "member">,
  signal: AbortSignal,
  options?: Parameters<typeof openReportMemory>[2],
): TokenReader {
  const name = token.name ?? "";
  const memory = openReportMemory(name, getAgentFolder(member.dataDir), options);
  const previous = toPreviousSettings(token);
  return new TokenReader(
    name,
    () => openToken(token, signal),
    memory,
    () => performance.now(),
    previous && createTokenReader({ token: previous, member }, signal, { ...options, isPrevious: true }),
  );
}

/** Loads the credentials, but does not connect yet. @throws UsageError or EnvironmentError for unusable credentials. */
export function openMemberNetwork(
  settings: AgentSettings,
  askAgent: AskAgent,
  signal: AbortSignal,
): MemberNetwork {
  setMaxListeners(0, signal);
  const access = openClusterAccess(settings.member, settings.credentials);
  const probe = new PeerProbe(access, signal, askAgent);
  return {
    readMemberLists: (urls) => probe.readMemberLists(urls),
    isServing: (member) => probe.isServing(member),
    observeProtection: (member) => observeProtection(member, access, settings.member.derivedTls),
    openCluster: (location) => new EtcdCluster(location, access, probe),
  };
}

const TIMEOUT_MS = 2000;
/** The maximum number of a member's URLs to call. */
const URLS_MAX = 16;

/**
 * Implements `MemberNetwork.observeProtection`, for a member without an agent.
 * @param derived The sides on which `access` trusts the derived CA.
 */
async function observeProtection(
  { peerUrls, clientUrls }: Pick<ReportedMember, "peerUrls" | "clientUrls">,
  access: ClusterAccess,
  derived: Readonly<Record<Side, boolean>>,
): Promise<Partial<Protection>> {
  const [peer, client] = await Promise.all([
    observeSide(peerUrls, derived.peer ? access.peerTls : undefined),
    observeSide(clientUrls, derived.client ? access.tls : undefined),
  ]);
  return { ...(peer && { peer }), ...(client && { client }) };
}

async function observeSide(
  urls: readonly string[],
  derived: ClientTls | undefined,
): Promise<ProtectionLevel | undefined> {
  const called = listRemoteUrls(urls).slice(0, URLS_MAX);
  const levels = await Promise.all(called.map((url) => observeUrl(url, derived)));
  return PROTECTION_LEVELS.find((level) => levels.includes(level));
}

async function observeUrl(url: string, derived: ClientTls | undefined): Promise<ProtectionLevel | undefined> {
  const anonymous = openTlsFiles({ caFile: "", certFile: "", keyFile: "" }, true);
  const found = await probeConnection(url, anonymous, TIMEOUT_MS);
  if (isPlainUrl(url)) return found.type === "connected" ? "plain" : undefined;
  // With TLS 1.3, the handshake succeeds even if the server requires a client certificate, so only a response proves
  // that it does not.
  if (found.type === "connected" && found.answer !== "") return "tls";
  if (found.type !== "connected" && found.type !== "wantsCertificate") return undefined;
  if (derived === undefined) return "own-ca";
  const trusting = await probeConnection(url, derived, TIMEOUT_MS, false);
  if (trusting.type === "wantsCertificate") return "own-ca";
  if (trusting.type !== "connected") return undefined;
  return isUnknownAuthority(trusting.shown?.refusal ?? "") ? "own-ca" : "derived";
}
