/** Performs a dry run of `quorate join`, with the member's own credentials. */

import { type AgentSettings, toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import type { JoinCommand } from "#agent/member/settings/read-join-command.ts";
import { type Explanation, explainJoin } from "#agent/start/dry-run.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { InspectedLaunch } from "../files/launch.ts";
import { error, type Finding, type ReportSection, warning } from "../finding.ts";
import { requireExpectedError } from "../node-messages.ts";
import { findServiceTlsFiles } from "../read-wrapper.ts";
import { withResolvedPaths } from "./files.ts";

const IF_IT_FAILS = "see `quorate docs cluster/replace if-it-fails`";

/** Resolves the relative paths in the settings of the agent and of its member. */
export function toLocalCommand(join: JoinCommand, launch: InspectedLaunch): JoinCommand {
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
