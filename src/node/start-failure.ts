/** Logs a node's failure to start, with etcd's lines. Source: etcd `server/etcdmain/etcd.go`. */

import type { NodeConfig } from "#etcd/config/node-config.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Logger } from "#lib/log/logger.ts";

/** Logs etcd's hints for the error, followed by a fatal line with the reason. */
export function logStartFailure(error: Error, config: NodeConfig, logger: Logger): void {
  const token = { "discovery-token": config.discovery };
  const code = error instanceof RefusedError ? error.code : undefined;
  if (config.discovery !== "" && code === "duplicate_id") {
    logger.warn("member has been registered with discovery service", { name: config.name, ...token, error });
    logger.warn("but could not find valid cluster configuration", { "data-dir": config.dataDir });
    logger.warn("check data dir if previous bootstrap succeeded");
    logger.warn("or use a new discovery token if previous bootstrap failed");
  } else if (config.discovery !== "" && code === "duplicate_name") {
    logger.warn("member with duplicated name has already been registered", { ...token, error });
    logger.warn("cURL the discovery token URL for details");
    logger.warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
  } else if (config.discovery !== "" && TOKEN_ERRORS.has(code)) {
    logger.warn("failed to bootstrap; discovery token was already used", { ...token, error });
    logger.warn("do not reuse discovery token; generate a new one to bootstrap a cluster");
  } else {
    logger.warn("failed to start etcd", { error });
  }
  // etcd ends almost every failed start with the same line, but that would mislead if discovery has not even begun.
  logger.fatal(hasCode(error, "data_dir") ? MSG.dataDirUnusable : MSG.discoveryFailed, { error });
}

const TOKEN_ERRORS = new Set<ErrorCode | undefined>([
  "bad_endpoint",
  "cluster_full",
  "duplicate_url",
  "member_removed",
  "refused_by_service",
  "size_bad",
  "token_unknown",
  "value_malformed",
]);
