/** Builds the supervisor's ports from an agent's settings. */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { checkMemberName } from "#client/registration/check-member-name.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Logger } from "#lib/log/logger.ts";
import { VERSION } from "#lib/version.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import { createAbortableClock } from "./abortable-clock.ts";
import { AgentPort } from "./api/agent-port.ts";
import type { Machine } from "./machine.ts";
import { getAgentFolder } from "./member/data/agent-folder.ts";
import type { AgentSettings } from "./member/settings/agent-settings.ts";
import { openMemberNetwork } from "./member-network.ts";
import type { MemberProgram } from "./member-program.ts";
import { readProtection } from "./read-protection.ts";
import { MachineDisk } from "./real-disk.ts";
import { openToken, readTokenKey, toPreviousSettings } from "./token/open-token.ts";
import { openReportMemory } from "./token/report-memory.ts";
import { TokenReader } from "./token/token-reader.ts";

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
  const machine: Machine = {
    get contact() {
      return { name, peerUrls, agentPort: port.port };
    },
    policy: settings.policy,
    protection: readProtection(settings.member, settings.allowsLessProtection),
    instance: randomBytes(8).toString("hex"),
    version: VERSION,
    logger,
    disk: new MachineDisk({ dataDir, walDir, quotaBytes, token, backupTo, openKey, logger }),
    member,
    agents: port.network,
    openMembers: (askAgent, signal) => openMemberNetwork(settings, askAgent, signal),
    clock: (signal) => ({ ...createAbortableClock(signal), date: Date.now }),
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
