/** Connects `quorate node` with a join URL to the Joiner. */

import type { NodeConfig } from "#etcd/config/node-config.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import {
  type Bootstrap,
  type BootstrapTools,
  bootstrap,
  checkJoinsWithoutToken,
  founded,
} from "#node/bootstrap/bootstrap.ts";
import { credentialsIn } from "./member/cluster-access.ts";
import type { JoinerOptions } from "./member/joiner-options.ts";
import { checkRestart } from "./membership/check-restart.ts";
import { Joiner } from "./membership/joiner.ts";
import { RecoveryGuard } from "./recovery/recovery-guard.ts";
import { accompanyMember } from "./upkeep/accompany-member.ts";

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
        initialCluster: cluster.text,
        initialClusterState: "existing",
      },
      tools,
    );
  const peerUrls = [...cluster.members.values()].flat();
  if (config.proxy !== "off") return { type: "proxy", peerUrls };
  const error = new RefusedError("not_needed", start.reason);
  if (config.discoveryFallback === "exit") throw error;
  tools.logger.warn("discovery cluster is full, falling back to proxy", { "fallback-proxy": "proxy", error });
  return { type: "proxy", peerUrls };
}

/** Runs `checkRestart`. */
export function checkNode(
  config: NodeConfig,
  logger: Logger,
  signal: AbortSignal,
  guard: RecoveryGuard,
): Promise<boolean> {
  return checkRestart(optionsOf(config, logger, signal), guard);
}

/** Runs `accompanyMember`. Never rejects. */
export async function accompanyNode(config: NodeConfig, logger: Logger, signal: AbortSignal): Promise<void> {
  try {
    await accompanyMember(optionsOf(config, logger, signal));
  } catch (error) {
    logger.warn("cannot promote this member or report the members; the member keeps running", { error });
  }
}

/** @param signal Closes the guard. */
export function guardNode(config: NodeConfig, logger: Logger, signal: AbortSignal): RecoveryGuard {
  const guard = new RecoveryGuard({ config, logger: logger.named("agent") });
  signal.addEventListener("abort", () => guard.close(signal.reason));
  return guard;
}

function optionsOf(config: NodeConfig, logger: Logger, signal: AbortSignal): JoinerOptions {
  const credentials = credentialsIn(process.env);
  return {
    config,
    credentials,
    markDir: config.dataDir,
    listens: true,
    logger: logger.named("agent"),
    signal,
  };
}
