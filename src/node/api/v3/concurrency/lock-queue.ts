/**
 * The queue behind locks and elections. Each waiter creates a key under a shared prefix, and the oldest key wins. All
 * operations run with the permissions of the waiter's call. Source: etcd
 * `client/v3/concurrency/{session,key,mutex,election}.go`, `server/etcdserver/api/v3client/v3client.go`.
 */

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { decodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { type KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequestSchema,
  DeleteRangeResponseSchema,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  RangeRequestSchema,
  RangeResponseSchema,
  type RequestOpSchema,
  type ResponseHeader,
  type TxnRequest,
  TxnRequestSchema,
  type TxnResponse,
  TxnResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import type { EncodedMessage } from "#etcd-api/proto/pieces.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { awaitWholeMessage, type ServerCall } from "#etcd-api/server/service.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { V3Context } from "../context.ts";
import type { Kv } from "../kv.ts";
import { grantLease } from "../lease.ts";
import { WatchIterator } from "../watch/watch-iterator.ts";

/** The TTL in seconds of the lease that is granted if the caller does not supply one. */
const SESSION_TTL = 60;
/** How often such a lease is renewed while its call is running. */
const RENEW_MS = (SESSION_TTL * 1000) / 3;

export type Op = MessageInitShape<typeof RequestOpSchema>;

/** A result with its complete response header. */
export interface QueueResult<T> {
  readonly header: ResponseHeader;
  readonly found: T;
}

export class LockQueue {
  readonly #context: V3Context;
  readonly #kv: Kv;

  constructor(context: V3Context, kv: Kv) {
    this.#context = context;
    this.#kv = kv;
  }

  /** Returns the first key in a range. */
  async findFirst(request: RangeRequest, call: ServerCall): Promise<QueueResult<KeyValue | undefined>> {
    const { header, kvs } = decodeMessage(
      RangeResponseSchema,
      await collectResponse(call, () => this.#kv.range(request, call)),
    );
    return { header: this.#context.headers.fill(header), found: kvs[0] };
  }

  async txn(request: TxnRequest, call: ServerCall): Promise<QueueResult<TxnResponse>> {
    const found = decodeMessage(
      TxnResponseSchema,
      await collectResponse(call, () => this.#kv.txn(request, call)),
    );
    return { header: this.#context.headers.fill(found.header), found };
  }

  async delete(key: Uint8Array, call: ServerCall): Promise<ResponseHeader> {
    const response = await collectResponse(call, () =>
      this.#kv.deleteRange(create(DeleteRangeRequestSchema, { key }), call),
    );
    return this.#context.headers.fill(decodeMessage(DeleteRangeResponseSchema, response).header);
  }

  /** Calls `run` with the given lease. If that is 0, grants a lease and renews it until `run` has finished. */
  async withLease<T>(lease: bigint, call: ServerCall, run: (lease: bigint) => Promise<T>): Promise<T> {
    if (lease !== 0n) return run(lease);
    const { leases, logger } = this.#context;
    const { ID: id } = await withUnknownCode(() =>
      grantLease(this.#context, { ID: 0n, TTL: BigInt(SESSION_TTL) }, call),
    );
    const renewing = setInterval(() => {
      // The next renewal may succeed. Otherwise the lease expires, which deletes its key.
      leases.leaseKeepAlive(id).catch((error: unknown) => {
        if (!(error instanceof RpcError)) logBug(logger, call.path, error);
      });
    }, RENEW_MS);
    renewing.unref();
    try {
      return await run(id);
    } finally {
      clearInterval(renewing);
    }
  }

  /** Resolves when all keys with the prefix that were created up to `maxCreateRevision` are deleted. */
  async waitDeletes(prefix: string, maxCreateRevision: bigint, call: ServerCall): Promise<void> {
    for (;;) {
      const { header, found } = await this.findFirst(buildNewestKeyRequest(prefix, maxCreateRevision), call);
      // Release the memory reserved for the response, because the call may now wait for the lock for a long time.
      call.reservation?.release();
      if (found === undefined) return;
      const key = decodeLatin1(found.key);
      const range = { key, rangeEnd: "", startRevision: toNumber(header.revision) + 1, noPut: true };
      const iterator = new WatchIterator(this.#context, call, range);
      try {
        await withUnknownCode(() => iterator.next());
      } finally {
        iterator.close();
      }
    }
  }
}

/** Builds a transaction that creates the key, or reads it if it exists. Both branches then read `also`. */
export function buildEnqueueTxn(
  key: Uint8Array,
  value: Uint8Array,
  lease: bigint,
  also?: RangeRequest,
): TxnRequest {
  const others: Op[] = also === undefined ? [] : [{ request: { case: "requestRange", value: also } }];
  const put: Op = { request: { case: "requestPut", value: { key, value, lease } } };
  const get: Op = { request: { case: "requestRange", value: { key } } };
  return buildIfCreatedAtTxn(key, 0n, [put, ...others], [get, ...others]);
}

/** Returns the create revision of the key from the response to `buildEnqueueTxn`. */
export function getEnqueuedRevision(response: TxnResponse, { revision }: ResponseHeader): bigint {
  return getFirstKeyValue(response, 0)?.createRevision ?? revision;
}

/** Returns the first key that an operation has read, if it is a range. */
export function getFirstKeyValue({ responses }: TxnResponse, index: number): KeyValue | undefined {
  const response = responses[index]?.response;
  return response?.case === "responseRange" ? response.value.kvs[0] : undefined;
}

/** Builds a transaction that succeeds if the key has this create revision. Revision 0 matches a missing key. */
export function buildIfCreatedAtTxn(
  key: Uint8Array,
  revision: bigint,
  success: Op[],
  failure: Op[] = [],
): TxnRequest {
  return create(TxnRequestSchema, {
    compare: [
      {
        key,
        target: Compare_CompareTarget.CREATE,
        result: Compare_CompareResult.EQUAL,
        targetUnion: { case: "createRevision", value: revision },
      },
    ],
    success,
    failure,
  });
}

/** Builds a request for the oldest key with a prefix. */
export function buildOldestKeyRequest(prefix: string): RangeRequest {
  return create(RangeRequestSchema, {
    ...toPrefixRange(prefix),
    sortOrder: RangeRequest_SortOrder.ASCEND,
    sortTarget: RangeRequest_SortTarget.CREATE,
    limit: 1n,
  });
}

/** Builds a request for the newest key with a prefix that was created up to `maxCreateRevision`, without its value. */
function buildNewestKeyRequest(prefix: string, maxCreateRevision: bigint): RangeRequest {
  const order = {
    sortOrder: RangeRequest_SortOrder.DESCEND,
    sortTarget: RangeRequest_SortTarget.CREATE,
    limit: 1n,
  };
  return create(RangeRequestSchema, {
    ...toPrefixRange(prefix),
    ...order,
    maxCreateRevision,
    keysOnly: true,
  });
}

/** Returns the `range_end` for a prefix that ends with `/`. */
export function getQueueRangeEnd(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}

function toPrefixRange(prefix: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  return { key: encodeLatin1(prefix), rangeEnd: encodeLatin1(getQueueRangeEnd(prefix)) };
}

const collectResponse = (
  call: ServerCall,
  run: () => EncodedMessage | Promise<EncodedMessage>,
): Promise<Uint8Array> => withUnknownCode(() => awaitWholeMessage(run(), call));

/**
 * Like etcd, replaces an error's code with Unknown. Cancellations keep their code, and so does "server stopped", which
 * makes clients try another member.
 */
async function withUnknownCode<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof RpcError) || isCancellation(error) || error === RPC_ERRORS.stopped) throw error;
    throw new RpcError(Code.unknown, error.message);
  }
}

/** Whether the call was cancelled or exceeded its deadline. */
export function isCancellation(error: unknown): boolean {
  return error instanceof RpcError && (error.code === Code.canceled || error.code === Code.deadlineExceeded);
}

/**
 * Waits for the deletion of a waiter's key, and ignores an RpcError. If the deletion fails, later waiters have to wait
 * until the key's lease expires.
 */
export async function awaitKeyRemoval(removal: Promise<unknown>): Promise<void> {
  try {
    await removal;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
  }
}
