/** `v3lockpb.Lock`. Source: etcd `server/etcdserver/api/v3lock/lock.go`, `client/v3/concurrency/mutex.go`. */

import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import type { Call } from "#wire/grpc/service.ts";
import { Lock, type LockResponse } from "#wire/proto/gen/lock.ts";
import { newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
import type { MethodTable } from "../method-table.ts";
import {
  createRevisionOf,
  decodedKeyValue,
  enqueueTxn,
  firstCreated,
  giveUp,
  type LockQueue,
} from "./lock-queue.ts";

export function addLockService(table: MethodTable, queue: LockQueue): void {
  table.unary(Lock.Lock, ({ name, lease }, call) =>
    queue.withLease(lease, call, (held) => lock(queue, `${latin1Of(name)}/`, held, call)),
  );
  table.unary(Lock.Unlock, async ({ key }, call) => ({ header: await queue.delete(key, call) }));
}

async function lock(queue: LockQueue, prefix: string, lease: bigint, call: Call): Promise<LockResponse> {
  const key = bytesOfLatin1(`${prefix}${lease.toString(16)}`);
  const { header, found } = await queue.txn(enqueueTxn(key, EMPTY_BYTES, lease, firstCreated(prefix)), call);
  const revision = createRevisionOf(found, header);
  const owner = found.responses[1]?.responseRange?.kvs[0];
  if (owner === undefined || decodedKeyValue(owner).createRevision === revision) return { header, key };
  try {
    await queue.waitDeletes(prefix, revision - 1, call);
    const own = await queue.first(newRangeRequest({ key }), call);
    if (own.found === undefined) throw RPC_ERRORS.sessionExpired;
    return { header: own.header, key };
  } catch (error) {
    if (error !== RPC_ERRORS.sessionExpired) await giveUp(queue.delete(key, call));
    throw error;
  }
}
