/** Reads a cluster's current revision and term. */
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";

const CALL_TIMEOUT_MS = 5000;
const ANY_KEY = newRangeRequest({ key: Uint8Array.of(0), countOnly: true });

/** Makes a linearizable read, so a later snapshot of this member has every write of the earlier terms. @throws EtcdError */
export async function readClusterHead(
  member: MemberConnection,
): Promise<{ readonly revision: number; readonly term: number }> {
  const { header } = await member.call(KV.Range, ANY_KEY, performance.now() + CALL_TIMEOUT_MS);
  return { revision: header?.revision ?? 0, term: header?.raftTerm ?? 0 };
}
