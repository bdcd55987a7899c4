/** Logs a node's failure to start, with etcd's lines. Source: etcd `server/etcdmain/etcd.go`. */

import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";

/**
 * Logs etcd's hints for the error, followed by a fatal line with the reason. etcd advises a new token after any failed
 * discovery. We leave that out where the token is fine, or where its cluster may be running, and the error has better advice.
 */
export function logStartFailure(error: Error, config: NodeConfig, logger: Logger): void {
  const token = { "discovery-token": config.discovery };
  const code = error instanceof RefusedError ? error.code : undefined;
  if (config.discovery !== "" && code === "duplicate_id") {
    logger.warn({ name: config.name, ...token, error }, "member has been registered with discovery service");
    logger.warn({ "data-dir": config.dataDir }, "but could not find valid cluster configuration");
    logger.warn("check data dir if previous bootstrap succeeded");
    logger.warn("or use a new discovery token if previous bootstrap failed");
  } else if (config.discovery !== "" && code === "duplicate_name") {
    logger.warn({ ...token, error }, "member with duplicated name has already been registered");
    logger.warn("cURL the discovery token URL for details");
  } else if (config.discovery !== "" && code === "cluster_full") {
    logger.warn({ ...token, error }, "failed to bootstrap; discovery token was already used");
    logger.warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
  } else {
    logger.warn({ error }, "failed to start etcd");
  }
  // etcd ends almost every failed start with the same line, but that would mislead if discovery has not even begun.
  logger.fatal({ error }, hasCode(error, "data_dir") ? MSG.dataDirUnusable : MSG.discoveryFailed);
}
