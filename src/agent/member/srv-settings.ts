/** Replaces etcd's `--discovery-srv` with a member list, because etcd can only ask the system's resolver. */

import type { Logger } from "pino";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { resolveWithSystem, systemResolver } from "#lib/resolver.ts";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { checkNotFounded } from "#node/bootstrap/bootstrap.ts";
import { checkAdvertised, checkUnique, getOwnPeerUrls } from "#node/bootstrap/cluster-checks.ts";
import { findSrvMembers } from "#node/bootstrap/srv-members.ts";
import { waitForServerRecords } from "#node/bootstrap/wait-for-server-records.ts";
import { openClusterAccess, readEtcdctlCredentials } from "./cluster-access.ts";

/** Looks up the SRV records, and returns etcd's settings for its first start, by flag name. @throws RefusedError */
export async function resolveSrvSettings(
  config: NodeConfig,
  logger: Logger,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  await waitForServerRecords(config, { names: systemResolver, logger, signal });
  const addresses = new RetryingResolver(systemResolver, logger, signal);
  const cluster = await findSrvMembers(config, "member", { names: systemResolver, addresses, logger });
  await checkAdvertised(cluster, config.name, config.advertisePeerUrls, addresses);
  checkUnique(cluster);
  for (const { host } of [...cluster.members.values()].flat().map(parseUrl)) {
    await resolveWithSystem(host).catch((cause: unknown) => {
      throw new RefusedError(
        "srv_lookup",
        `etcd cannot resolve ${host}, and cannot use IP addresses instead, because ${config.peerTls.certFile} is not valid for this member's IP address`,
        {
          advice:
            "add each member's IP address to its peer certificate, or forward the zone in this machine's resolver",
          cause,
        },
      );
    });
  }
  // The member only gets a static list, so it cannot tell that the list comes from DNS.
  if (config.initialClusterState === "new") {
    const tls = openClusterAccess(config, readEtcdctlCredentials({})).peerTls.options;
    await checkNotFounded(cluster, config, {
      fetchMembers: (url, timeoutMs) => getMembers(url, { tls, timeoutMs, signal }),
    });
    signal.throwIfAborted();
  }
  return {
    "initial-cluster": cluster.text,
    "initial-advertise-peer-urls": getOwnPeerUrls(cluster, config.name).join(","),
  };
}
