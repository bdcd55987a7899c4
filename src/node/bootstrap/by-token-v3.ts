/** Finds a node's first members by `--discovery-token`, and tells the log how it goes in etcd's words. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatGoDuration } from "../../lib/go-duration.ts";
import type { Logger } from "../../lib/logger.ts";
import { formatId, memberId } from "../../wire/proto/member-id.ts";
import type { DiscoveryV3Config } from "../config/discovery-v3.ts";
import type { InitialCluster } from "./initial-cluster.ts";
import type { RegistrationMark } from "./registration-mark.ts";
import type { Progress } from "./token-join.ts";
import { joinByTokenV3, type TokenV3Request } from "./token-v3.ts";
import { openDiscoveryRpc } from "./token-v3-rpc.ts";

/**
 * Registers, and waits for the others as long as it takes.
 * @throws As `openDiscoveryRpc` and `joinByTokenV3`.
 */
export async function clusterByTokenV3(
  request: TokenV3Request,
  config: DiscoveryV3Config,
  mark: RegistrationMark,
  logger: Logger,
  signal: AbortSignal,
): Promise<InitialCluster> {
  const fields = { "discovery-token": config.token, "discovery-endpoints": config.endpoints };
  const rpc = await openDiscoveryRpc(config);
  try {
    return await joinByTokenV3(request, {
      rpc,
      mark,
      signal,
      sleep: (ms) =>
        sleep(ms, undefined, { signal }).catch((error: unknown) => {
          signal.throwIfAborted();
          throw error;
        }),
      progress: progressLines(request, fields, logger),
      retry(during, error, ms) {
        logger.warn(
          during === "register member"
            ? "failed to register member itself"
            : "failed to get cluster status from discovery service",
          { ...fields, error },
        );
        logger.info("retry connecting to discovery service", {
          ...fields,
          reason: during,
          backoff: formatGoDuration(ms),
        });
      },
    });
  } finally {
    rpc.close();
  }
}

function progressLines(
  { token, name, peerUrls }: TokenV3Request,
  fields: Readonly<Record<string, unknown>>,
  logger: Logger,
): (progress: Progress) => void {
  const told = new Set<string>();
  let last = "";
  return ({ size, names }) => {
    for (const each of names.filter((found) => !told.has(found))) {
      told.add(each);
      if (each === name) {
        const self = formatId(memberId(peerUrls, token));
        logger.info("found self from discovery server", { ...fields, self });
      } else logger.info("found peer from discovery server", { ...fields, peer: each });
    }
    const found = names.length;
    const now = `${found}/${size}`;
    if (now === last) return;
    last = now;
    if (found >= size) {
      logger.info("found all needed peers from discovery server", { ...fields, "found-peers": found });
    } else {
      const counts = { "found-peers": found, "needed-peers": size - found };
      logger.info("found peers from discovery server; waiting for more", { ...fields, ...counts });
    }
  };
}
