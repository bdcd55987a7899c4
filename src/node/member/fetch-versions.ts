/** Fetches the versions of other members. Source: etcd `server/etcdserver/cluster_util.go` (getVersions). */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { MemberRequestOptions } from "#net/client/http-client.ts";
import { tryEachUrl } from "../bootstrap/try-each-url.ts";
import { VERSION_TIMEOUT_MS } from "../peer/cluster-http.ts";

/** A member that responds on none of its URLs maps to undefined. Never rejects. */
export type FetchVersions = (members: readonly Member[]) => Promise<ReadonlyMap<bigint, string | undefined>>;

type Connection = Pick<MemberRequestOptions, "tls" | "pool">;

export function createVersionFetcher(connection: Connection, logger: Logger): FetchVersions {
  return async (members) => {
    const versions = await Promise.all(members.map((member) => fetchVersion(member, connection, logger)));
    return new Map(members.map(({ id }, at) => [id, versions[at]]));
  };
}

function fetchVersion(
  { id, peerUrls }: Member,
  connection: Connection,
  logger: Logger,
): Promise<string | undefined> {
  return tryEachUrl(
    peerUrls,
    async (url) => (await getVersion(url, { ...connection, timeoutMs: VERSION_TIMEOUT_MS })).server,
    (url, error) => logger.warn({ "remote-member-id": formatId(id), url, error }, MSG.versionUnknown),
  );
}
