/** The member list, also from a cluster that has lost its quorum. */

import { Cluster, type MemberListResponse } from "#wire/proto/gen/rpc.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import type { Session } from "./session.ts";

/** Falls back to the member's local list, with a warning, if no quorum confirms it in time. @throws RpcError */
export async function listMembers(session: Session): Promise<MemberListResponse> {
  // The local list comes first, so that an unreachable member costs one timeout and not two.
  const local = await session.call(Cluster.MemberList, { linearizable: false });
  try {
    return await session.call(Cluster.MemberList, { linearizable: true });
  } catch (error) {
    if (!isUnconfirmed(error)) throw error;
    process.stderr.write("warning: no quorum confirmed the member list, so it may be out of date\n");
    return local;
  }
}

/** etcd reports an expired deadline with the code Unknown if it notices before the client does. */
const isUnconfirmed = (error: unknown): boolean =>
  error instanceof RpcError &&
  (error.code === Code.unavailable || error.message === "context deadline exceeded");
