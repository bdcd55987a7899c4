/** Logs a node's failure to start, with etcd's lines. Source: etcd `server/etcdmain/etcd.go`. */

import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";

/** Logs etcd's hints for the error, followed by a fatal line with the reason. */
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
    logger.warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
  } else if (config.discovery !== "" && TOKEN_ERRORS.has(code)) {
    logger.warn({ ...token, error }, "failed to bootstrap; discovery token was already used");
    logger.warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
  } else {
    logger.warn({ error }, "failed to start etcd");
  }
  // etcd ends almost every failed start with the same line, but that would mislead if discovery has not even begun.
  logger.fatal({ error }, hasCode(error, "data_dir") ? MSG.dataDirUnusable : MSG.discoveryFailed);
}

/** A missing token is not among them. Its cluster may be running, and a new token would start an empty one. */
const TOKEN_ERRORS = new Set<ErrorCode | undefined>([
  "bad_endpoint",
  "cluster_full",
  "duplicate_url",
  "member_removed",
  "refused_by_service",
  "size_bad",
  "value_malformed",
]);
