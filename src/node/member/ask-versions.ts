/** Asks the other members what they run (etcd `server/etcdserver/cluster_util.go`, getVersions). */
import type { Logger } from "../../lib/logger.ts";
import type { ConnectTls } from "../../wire/net/dial.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { Member } from "../membership/member.ts";
import { ASK_TIMEOUT_MS, getVersion, type RemoteVersion } from "../peer/cluster-http.ts";

/** What each says of itself and of the cluster, by id; undefined for one that does not answer on any of its URLs. Never rejects. */
export async function askVersions(
  members: readonly Member[],
  tls: ConnectTls | undefined,
  logger: Logger,
): Promise<ReadonlyMap<bigint, RemoteVersion | undefined>> {
  const answers = members.map(async (member): Promise<[bigint, RemoteVersion | undefined]> => {
    return [member.id, await askMember(member, tls, logger)];
  });
  return new Map(await Promise.all(answers));
}

async function askMember(
  { id, peerUrls }: Member,
  tls: ConnectTls | undefined,
  logger: Logger,
): Promise<RemoteVersion | undefined> {
  for (const url of peerUrls) {
    try {
      return await getVersion(url, { tls, timeoutMs: ASK_TIMEOUT_MS });
    } catch (error) {
      logger.warn("failed to get version", { "remote-member-id": formatId(id), url, error });
    }
  }
  return undefined;
}
