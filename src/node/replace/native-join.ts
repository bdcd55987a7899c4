/** Connects `quorate node --discovery-replace` to the Joiner. */

import { founderKey } from "#client/registration/founder-key.ts";
import { pause } from "#client/registration/token-protocol.ts";
import { keepReporting } from "#client/reports/keep-reporting.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import { NO_TLS } from "#wire/pki/tls.ts";
import {
  type Bootstrap,
  type BootstrapTools,
  bootstrap,
  checkJoinsWithoutToken,
  founded,
} from "../bootstrap/bootstrap.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { credentialsIn } from "./cluster-access.ts";
import { finishJoin, Joiner, type JoinerOptions, logUnfinished } from "./joiner.ts";

/** Replaces `bootstrap`. @throws RefusedError not_needed if nobody is dead and the node may not become a proxy. */
export async function bootstrapOrReplace(config: NodeConfig, tools: BootstrapTools): Promise<Bootstrap> {
  checkJoinsWithoutToken(config);
  const start = await new Joiner(optionsOf(config, tools.logger, tools.signal)).prepare();
  const { cluster } = start;
  if (start.type === "new") return founded(cluster, config.name);
  if (start.type !== "full")
    return bootstrap(
      {
        ...config,
        discovery: "",
        discoveryV3: undefined,
        initialCluster: cluster.text,
        initialClusterState: "existing",
      },
      tools,
    );
  const error = new RefusedError("not_needed", start.reason);
  if (config.discoveryV3 !== undefined || config.discoveryFallback === "exit") throw error;
  tools.logger.warn("discovery cluster is full, falling back to proxy", { "fallback-proxy": "proxy", error });
  return { type: "proxy", peerUrls: [...cluster.members.values()].flat() };
}

/** Finishes the join, and then reports the members regularly until `signal` aborts. Never rejects. */
export async function finishNativeJoin(
  config: NodeConfig,
  clusterId: bigint,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  try {
    const options = optionsOf(config, logger, signal);
    await finishJoin(options, founderKey());
    // A new Joiner reads the certificates again, which may have been renewed.
    const report = (): Promise<void> => new Joiner(options).report(clusterId, founderKey());
    await keepReporting(report, (ms) => pause(ms, signal), options.logger);
  } catch (error) {
    if (!signal.aborted) logUnfinished(logger, "report the members to the discovery service", error);
  }
}

function optionsOf(config: NodeConfig, logger: Logger, signal: AbortSignal): JoinerOptions {
  const credentials = credentialsIn(process.env);
  return {
    config,
    credentials,
    serviceTls: NO_TLS,
    markDir: config.dataDir,
    listens: true,
    logger: logger.named("node/replace"),
    signal,
  };
}
