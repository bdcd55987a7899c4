/** Fetches the member list, even from a cluster that has lost its quorum. */

import { Cluster, type MemberListResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { CtlSession } from "./session.ts";

/**
 * Returns the member list. If no quorum confirms it in time, this warns and returns the member's local list.
 * @throws RpcError
 */
export async function fetchMemberList(session: CtlSession): Promise<MemberListResponse> {
  // Fetch the local list first, so that an unreachable member costs one timeout instead of two.
  const local = await session.call(Cluster.method.memberList, { linearizable: false });
  try {
    return await session.call(Cluster.method.memberList, { linearizable: true });
  } catch (error) {
    if (!isUnconfirmed(error)) throw error;
    process.stderr.write("warning: no quorum confirmed the member list, so it may be out of date\n");
    return local;
  }
}

/**
 * Whether the read failed for lack of a quorum. The message is compared because etcd reports an expired deadline with
 * the code Unknown if it notices before the client does.
 */
const isUnconfirmed = (error: unknown): boolean =>
  error instanceof RpcError &&
  (error.code === Code.unavailable || error.message === "context deadline exceeded");
