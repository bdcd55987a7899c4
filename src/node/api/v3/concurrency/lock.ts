/** `v3lockpb.Lock`. Source: etcd `server/etcdserver/api/v3lock/lock.go`, `client/v3/concurrency/mutex.go`. */

import { create } from "@bufbuild/protobuf";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { RangeRequestSchema, type ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { holdRequest } from "../hold-request.ts";
import type { MethodTable } from "../method-table.ts";
import {
  awaitKeyRemoval,
  buildEnqueueTxn,
  buildOldestKeyRequest,
  getEnqueuedRevision,
  getFirstKeyValue,
  type LockQueue,
} from "./lock-queue.ts";

export function addLockService(table: MethodTable, queue: LockQueue): void {
  table.unary(Lock.method.lock, (request, call) =>
    holdRequest(request, call, ({ name, lease }) =>
      queue.withLease(lease, call, (held) => lock(queue, `${decodeLatin1(name)}/`, held, call)),
    ),
  );
  table.unary(Lock.method.unlock, async ({ key }, call) => ({ header: await queue.delete(key, call) }));
}

async function lock(
  queue: LockQueue,
  prefix: string,
  lease: bigint,
  call: ServerCall,
): Promise<{ header: ResponseHeader; key: Uint8Array }> {
  const key = encodeLatin1(`${prefix}${lease.toString(16)}`);
  const { header, revision, isOwner } = await enqueue(queue, prefix, key, lease, call);
  if (isOwner) return { header, key };
  try {
    await queue.waitDeletes(prefix, revision - 1n, call);
    const own = await queue.findFirst(create(RangeRequestSchema, { key }), call);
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
): Promise<{ header: ResponseHeader; revision: bigint; isOwner: boolean }> {
  const { header, found } = await queue.txn(
    buildEnqueueTxn(key, EMPTY_BYTES, lease, buildOldestKeyRequest(prefix)),
    call,
  );
  const revision = getEnqueuedRevision(found, header);
  const owner = getFirstKeyValue(found, 1);
  const isOwner = owner === undefined || owner.createRevision === revision;
  return { header, revision, isOwner };
}
