/** Builds a node's configuration from command-line flags. */

import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";

/** Parses flags of the form `--name=value`. */
export function buildNodeConfig(...flags: readonly string[]): NodeConfig {
  const command = readNodeConfig(flags, {}, silentLogger, () => undefined);
  if (command.type !== "run") throw new Error(`not a configuration: ${flags.join(" ")}`);
  return command.config;
}
