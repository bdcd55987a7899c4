/** Performs a dry run of `quorate join` for doctor, with this machine's defaults and the member's own credentials. */

import { existsSync } from "node:fs";
import { deriveClientTls } from "#agent/api/operator-access.ts";
import { getSocketPath } from "#agent/api/port-record.ts";
import { type AgentSettings, toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import type { JoinCommand } from "#agent/member/settings/read-join-command.ts";
import { completeSettings } from "#agent/start/complete-settings.ts";
import { type Explanation, explainJoin } from "#agent/start/dry-run.ts";
import { findServiceTlsFiles } from "#cli/doctor/collect/token-as-member.ts";
import type { DiagnoseOptions } from "#cli/doctor/diagnose-cluster.ts";
import { withResolvedPaths } from "#cli/doctor/dry-run/files.ts";
import type { InspectedLaunch } from "#cli/doctor/files/launch.ts";
import {
  error,
  type Finding,
  type ReportSection,
  requireExpectedError,
  toErrorFinding,
  unchecked,
  warning,
} from "#cli/doctor/finding.ts";
import { type InspectedSettings, readNode } from "#cli/doctor/read-node.ts";
import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { UsageError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { assessAgents } from "./assess-agents.ts";
import { openPeerAccess, queryAgents } from "./query-agents.ts";
import { tryMemberSecret } from "./try-secret.ts";

const IF_IT_FAILS = "see `quorate docs cluster/replace if-it-fails`";

/** Resolves the relative paths in the settings of the agent and of its member. */
function toLocalCommand(join: JoinCommand, launch: InspectedLaunch): JoinCommand {
  const toLocalPath = (path: string): string => path && launch.site.resolvePath(path);
  const config = withResolvedPaths(join.config, launch.site);
  const { credentials: given, token } = join.settings;
  const settings: AgentSettings = {
    ...join.settings,
    member: toMemberSettings(config),
    credentials: {
      ...given,
      cacert: toLocalPath(given.cacert),
      cert: toLocalPath(given.cert),
      key: toLocalPath(given.key),
    },
    token: { ...token, secretFile: toLocalPath(token.secretFile), tls: findServiceTlsFiles(config, launch) },
  };
  return { ...join, config, settings };
}

export async function tryJoiner(
  join: JoinCommand,
  config: NodeConfig,
  launch: InspectedLaunch,
): Promise<ReportSection> {
  try {
    const explanation = await explainJoin(toLocalCommand(join, launch), silentLogger);
    const role = explanation.isSurplus ? describeSurplusRole(join) : undefined;
    if (role !== undefined)
      return { name: "join", seen: `the cluster is full, so ${config.name} ${role}`, findings: [] };
    return {
      name: "join",
      seen: explanation.lines.slice(1).join("; "),
      findings: [toFinding(config.name, explanation)],
    };
  } catch (failure) {
    const what = `${config.name} cannot join now: ${requireExpectedError(failure).message}`;
    return {
      name: "join",
      seen: "",
      findings: [error("join_blocked", what, IF_IT_FAILS)],
    };
  }
}

/** Returns what the machine is meant to do while the cluster is full, or undefined if it would exit. */
function describeSurplusRole({ settings, fallsBackToProxy }: JoinCommand): string | undefined {
  if (settings.policy.isSpare) return "waits as a spare until a member needs replacing";
  return fallsBackToProxy ? "runs as a proxy" : undefined;
}

function toFinding(name: string, { type, lines: [decision] }: Explanation): Finding {
  const what = `${name} has no data; if it started now, it would decide: ${decision}`;
  if (type === "full")
    return error(
      "token_full",
      what,
      `stop the machine that it should replace, or grow the cluster with \`quorate resize\` (see \`quorate docs cluster/replace resize-the-cluster\`)`,
    );
  if (type === "wait" || type === "exit") return error("join_blocked", what, IF_IT_FAILS);
  return warning("join_pending", what, `start ${name}, or leave it running`);
}

/** Adds the join URL's token, and this machine's name and address, without writing anything. */
export async function tryDefaults(given: InspectedSettings, join: JoinCommand): Promise<InspectedSettings> {
  const { launch } = given;
  const { url, key, findings } = tryMemberSecret(join.settings.token, launch);
  const node = await applyMachineDefaults(given, join);
  return {
    ...node,
    config: node.config && { ...node.config, discovery: url },
    key,
    deriveTls: key && ((side) => deriveClientTls(key, `${side} CA`)),
    findings: [...findings, ...node.findings],
  };
}

async function applyMachineDefaults(given: InspectedSettings, join: JoinCommand): Promise<InspectedSettings> {
  const { launch } = given;
  const ended = new AbortController();
  try {
    const context = { logger: silentLogger, signal: ended.signal, isDry: true };
    const { command } = await completeSettings(toLocalCommand(join, launch), context);
    return await readNode(launch, command);
  } catch (thrown) {
    const failure = requireExpectedError(thrown);
    const finding =
      failure.code === "no_address" || thrown instanceof UsageError
        ? toErrorFinding("flags_refused", failure)
        : unchecked(
            "settings_not_visible",
            `doctor cannot tell which name and address the machine would choose: ${failure.problem}`,
            failure.advice ?? "run doctor with sudo",
          );
    return { launch, config: undefined, findings: [...given.findings, finding] };
  } finally {
    ended.abort();
  }
}

/** Asks the agents of a member's cluster, unless the member's own agent is not running. */
export async function tryAgents(
  key: TokenKey,
  dataDir: string,
  isStopped: boolean,
  state: VerifiedState | undefined,
  options: DiagnoseOptions,
): Promise<ReportSection | undefined> {
  // A failed or frozen member does not run, but its agent does.
  if (isStopped && !existsSync(getSocketPath(dataDir))) return undefined;
  return assessAgents(await queryAgents(() => openPeerAccess(key, dataDir, options), state));
}
