/** Makes the dry run of `quorate join` or `quorate node`, with the member's own credentials. */

import { credentialsIn } from "#agent/member/cluster-access.ts";
import { type Explanation, Joiner } from "#agent/membership/joiner.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Launch } from "../files/launch.ts";
import { error, type Finding, type ReportSection, warning } from "../finding.ts";
import { expectedFailure } from "../node-messages.ts";
import { readWrapper, serviceTlsOf } from "../read-wrapper.ts";

const IF_IT_FAILS = "see `quorate docs cluster/replace if-it-fails`";

/** @param isStopped False if the examined member may already listen on its peer URLs. */
export async function tryJoiner(
  config: NodeConfig,
  launch: Launch,
  isStopped: boolean,
): Promise<ReportSection> {
  const local = (path: string): string => path && (launch.site.localPath(path) ?? path);
  try {
    const wrapper = readWrapper(launch);
    const given = wrapper ?? credentialsIn(launch.environment);
    const joiner = new Joiner({
      config: { ...config, discoveryTls: serviceTlsOf(config, launch) },
      credentials: { ...given, cacert: local(given.cacert), cert: local(given.cert), key: local(given.key) },
      markDir: wrapper === undefined ? config.dataDir : dataPaths(config).member,
      listens: !isStopped,
      logger: silentLogger,
      signal: new AbortController().signal,
    });
    const explanation = await joiner.explain();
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
  if (type === "wait") return error("join_blocked", what, IF_IT_FAILS);
  return warning("join_pending", what, `start ${name}, or leave it running`);
}
