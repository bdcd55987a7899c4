/**
 * Fetches the member list from the first peer that responds, and saves the peer URLs for the next start. Source: etcd
 * `server/etcdmain/etcd.go` `startProxy`, `server/etcdserver/cluster_util.go` `GetClusterFromRemotePeers`.
 */

import type { Logger } from "#lib/log/logger.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { tryEachUrl } from "../bootstrap/try-each-url.ts";
import { getMembers, JOIN_TIMEOUT_MS } from "../peer/cluster-http.ts";
import type { ClusterFile } from "./cluster-file.ts";

export interface MembersOptions {
  readonly peerUrls: readonly string[];
  readonly file: ClusterFile;
  readonly tls: ClientTls;
  readonly dialTimeoutMs: number;
  readonly logger: Logger;
}

/** Returns a function that fetches the sorted client URLs. It resolves to undefined if no member responds. */
export function createMemberList(options: MembersOptions): () => Promise<readonly string[] | undefined> {
  const { file, tls, dialTimeoutMs, logger } = options;
  let { peerUrls } = options;
  return async () => {
    const cluster = await tryEachUrl(
      peerUrls,
      (url) => getMembers(url, { tls: tls.options, timeoutMs: JOIN_TIMEOUT_MS, dialTimeoutMs }),
      (url, error) => logger.warn("failed to get cluster response", { address: `${url}/members`, error }),
    );
    if (cluster === undefined) {
      logger.warn("failed to get cluster from remote peers", {
        "peer-urls": peerUrls,
        error: "could not retrieve cluster information from the given URLs",
      });
      return undefined;
    }
    const found = cluster.members.flatMap((member) => member.peerUrls).toSorted();
    if (found.join() !== peerUrls.join())
      logger.info("proxy updated peer URLs", { from: peerUrls, to: found });
    peerUrls = found;
    try {
      await file.write(found);
    } catch (error) {
      logger.warn("proxy failed to write cluster file", { error });
    }
    return cluster.members.flatMap((member) => member.clientUrls).toSorted();
  };
}
