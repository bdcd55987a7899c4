/** Reads a cluster's current members through one member, without permission on any key. */

import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { EtcdError } from "./etcd-error.ts";
import { ANY_KEY, type MemberConnection } from "./member-connection.ts";

/**
 * Returns the member list that a quorum agrees on.
 * @param deadline A `performance.now()` value.
 * @throws EtcdError, or EnvironmentError cluster_unavailable from a removed member.
 */
export async function fetchMemberList(
  member: Pick<MemberConnection, "call" | "endpoint">,
  deadline: number,
): Promise<{ readonly header: rpc.ResponseHeader; readonly members: readonly rpc.Member[] }> {
  // etcd 3.4 lists members without asking a quorum, so first bring the member up to date with a linearizable read.
  // Even a denied read has that effect, because etcd checks the permission afterwards.
  await member.call(rpc.KV.method.range, ANY_KEY, deadline).catch(ignoreDenial);
  const { header, members } = await member.call(
    rpc.Cluster.method.memberList,
    { linearizable: true },
    deadline,
  );
  if (header !== undefined && members.some(({ ID }) => ID === header.memberId)) return { header, members };
  throw new EnvironmentError("cluster_unavailable", `${member.endpoint} was removed from its cluster`);
}

export function ignoreDenial(error: unknown): undefined {
  const denials = [
    "permissionDenied",
    "userEmpty",
    "maintenancePermissionDenied",
    "maintenanceUserEmpty",
  ] as const;
  if (error instanceof EtcdError && denials.some((name) => error.is(name))) return undefined;
  throw error;
}
