/** Performs a dry run of `quorate join`, with the member's own credentials. */

import { explainJoin } from "#agent/explain-join.ts";
import type { Explanation } from "#agent/explain-start.ts";
import { type AgentSettings, toMemberSettings } from "#agent/member/agent-settings.ts";
import type { JoinCommand } from "#agent/member/read-join-command.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Launch } from "../files/launch.ts";
import { error, type Finding, type ReportSection, warning } from "../finding.ts";
import { expectedFailure } from "../node-messages.ts";
import { serviceTlsOf } from "../read-wrapper.ts";
import { withLocalPaths } from "./files.ts";

const IF_IT_FAILS = "see `quorate docs cluster/replace if-it-fails`";

/** Translates the member's paths to those on this machine. */
export function toLocalCommand(join: JoinCommand, launch: Launch): JoinCommand {
  const local = (path: string): string => path && (launch.site.localPath(path) ?? path);
  const config = withLocalPaths(join.config, launch.site);
  const { credentials: given, token } = join.settings;
  const settings: AgentSettings = {
    ...join.settings,
    member: toMemberSettings(config),
    credentials: { ...given, cacert: local(given.cacert), cert: local(given.cert), key: local(given.key) },
    token: { ...token, secretFile: local(token.secretFile), tls: serviceTlsOf(config, launch) },
  };
  return { ...join, config, settings };
}

export async function tryJoiner(
  join: JoinCommand,
  config: NodeConfig,
  launch: Launch,
): Promise<ReportSection> {
  try {
    const explanation = await explainJoin(toLocalCommand(join, launch), silentLogger);
    return {
      name: "join",
      seen: explanation.lines.slice(1).join("; "),
      findings: [findingOf(config.name, explanation)],
    };
  } catch (failure) {
    const what = `${config.name} cannot join now: ${expectedFailure(failure).message}`;
    return {
      name: "join",
      seen: "",
      findings: [error("join_blocked", what, IF_IT_FAILS)],
    };
  }
}

function findingOf(name: string, { type, lines: [decision] }: Explanation): Finding {
  const what = `${name} has no data, and its decision is: ${decision}`;
  if (type === "full")
    return error(
      "token_full",
      what,
      `stop the machine that it should replace, or grow the cluster with \`quorate token resize\` (see \`quorate docs cluster/replace resize-the-cluster\`)`,
    );
  if (type === "wait" || type === "exit") return error("join_blocked", what, IF_IT_FAILS);
  return warning("join_pending", what, `start ${name}, or leave it running`);
}
