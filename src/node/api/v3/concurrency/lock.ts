/** `v3lockpb.Lock`. Source: etcd `server/etcdserver/api/v3lock/lock.go`, `client/v3/concurrency/mutex.go`. */

import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import type { Call } from "#wire/grpc/service.ts";
import type { LockRequest, LockResponse, UnlockRequest, UnlockResponse } from "#wire/proto/gen/lock.ts";
import { newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
import { createRevisionOf, decodedKeyValue, enqueueTxn, firstCreated, type LockQueue } from "./lock-queue.ts";

export class Lock {
  readonly #queue: LockQueue;

  constructor(queue: LockQueue) {
    this.#queue = queue;
  }

  lock({ name, lease }: LockRequest, call: Call): Promise<LockResponse> {
    return this.#queue.withLease(lease, call, (held) => this.#lockBy(`${latin1Of(name)}/`, held, call));
  }

  async unlock({ key }: UnlockRequest, call: Call): Promise<UnlockResponse> {
    return { header: await this.#queue.delete(key, call) };
  }

  async #lockBy(prefix: string, lease: bigint, call: Call): Promise<LockResponse> {
    const queue = this.#queue;
    const key = bytesOfLatin1(`${prefix}${lease.toString(16)}`);
    const { header, found } = await queue.txn(
      enqueueTxn(key, EMPTY_BYTES, lease, firstCreated(prefix)),
      call,
    );
    const revision = createRevisionOf(found, header);
    const owner = found.responses[1]?.responseRange?.kvs[0];
    if (owner === undefined || decodedKeyValue(owner).createRevision === revision) return { header, key };
    try {
      await queue.waitDeletes(prefix, revision - 1, call);
      const own = await queue.first(newRangeRequest({ key }), call);
      if (own.found === undefined) throw RPC_ERRORS.sessionExpired;
      return { header: own.header, key };
    } catch (error) {
      if (error !== RPC_ERRORS.sessionExpired) await this.#giveUp(key, call);
      throw error;
    }
  }

  /** Deletes the key, so that later waiters do not have to wait for an abandoned lease to expire. */
  async #giveUp(key: Uint8Array, call: Call): Promise<void> {
    try {
      await this.#queue.delete(key, call);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }
}
