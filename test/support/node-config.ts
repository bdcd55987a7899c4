/** Builds a node's configuration from command-line flags. */

import { silentLogger } from "#lib/log/logger.ts";
import type { NodeConfig } from "#node/config/node-config.ts";
import { readNodeConfig } from "#node/config/read-node-config.ts";

/** @param flags `--name=value`. */
export function nodeConfig(...flags: readonly string[]): NodeConfig {
  const command = readNodeConfig(flags, {}, silentLogger, () => undefined);
  if (command.type !== "run") throw new Error(`not a configuration: ${flags.join(" ")}`);
  return command.config;
}
