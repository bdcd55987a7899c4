/** `v3lockpb.Lock`. Source: etcd `server/etcdserver/api/v3lock/lock.go`, `client/v3/concurrency/mutex.go`. */

import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { ServerCall } from "#wire/grpc/service.ts";
import { Lock, type LockResponse } from "#wire/proto/gen/lock.ts";
import { newRangeRequest, type ResponseHeader } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
import { holdRequest } from "../hold-request.ts";
import type { MethodTable } from "../method-table.ts";
import {
  awaitKeyRemoval,
  buildEnqueueTxn,
  buildOldestKeyRequest,
  getEnqueuedRevision,
  type LockQueue,
  toDecodedKeyValue,
} from "./lock-queue.ts";

export function addLockService(table: MethodTable, queue: LockQueue): void {
  table.unary(Lock.Lock, (request, call) =>
    holdRequest(request, call, ({ name, lease }) =>
      queue.withLease(lease, call, (held) => lock(queue, `${decodeLatin1(name)}/`, held, call)),
    ),
  );
  table.unary(Lock.Unlock, async ({ key }, call) => ({ header: await queue.delete(key, call) }));
}

async function lock(
  queue: LockQueue,
  prefix: string,
  lease: bigint,
  call: ServerCall,
): Promise<LockResponse> {
  const key = encodeLatin1(`${prefix}${lease.toString(16)}`);
  const { header, revision, isOwner } = await enqueue(queue, prefix, key, lease, call);
  if (isOwner) return { header, key };
  try {
    await queue.waitDeletes(prefix, revision - 1, call);
    const own = await queue.findFirst(newRangeRequest({ key }), call);
    if (own.found === undefined) throw RPC_ERRORS.sessionExpired;
    return { header: own.header, key };
  } catch (error) {
    if (error !== RPC_ERRORS.sessionExpired) await awaitKeyRemoval(queue.delete(key, call));
    throw error;
  }
}

/** Creates the waiter's key. This is a separate function, so that the waiter does not keep the owner's key and value. */
async function enqueue(
  queue: LockQueue,
  prefix: string,
  key: Uint8Array,
  lease: bigint,
  call: ServerCall,
): Promise<{ header: ResponseHeader; revision: number; isOwner: boolean }> {
  const { header, found } = await queue.txn(
    buildEnqueueTxn(key, EMPTY_BYTES, lease, buildOldestKeyRequest(prefix)),
    call,
  );
  const revision = getEnqueuedRevision(found, header);
  const owner = found.responses[1]?.responseRange?.kvs[0];
  const isOwner = owner === undefined || toDecodedKeyValue(owner).createRevision === revision;
  return { header, revision, isOwner };
}
