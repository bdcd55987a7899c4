/**
 * What the Lock and the Election service do is what a client would do: this is that client, which needs no connection
 * and asks on behalf of the caller. What it is refused it passes on as etcd's does, without the code. Source: etcd
 * `server/etcdserver/api/v3client/v3client.go`, `client/v3/concurrency/{session,key}.go`.
 */

import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { logBug } from "../../../lib/log-bug.ts";
import type { Logger } from "../../../lib/logger.ts";
import type { Call } from "../../../wire/grpc/service.ts";
import { decodeKeyValue, EventType, type KeyValue } from "../../../wire/proto/gen/kv.ts";
import {
  newDeleteRangeRequest,
  newRangeRequest,
  type RangeRequest,
  type ResponseHeader,
  SortOrder,
  SortTarget,
  type TxnRequest,
  type TxnResponse,
} from "../../../wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Encoded } from "../../../wire/proto/wire.ts";
import type { Headers } from "./headers.ts";
import type { Kv } from "./kv.ts";
import type { Leases } from "./lease.ts";
import type { LeasePort, V3NodePort } from "./node-port.ts";
import type { OpenStreams } from "./open-streams.ts";
import { EventPull } from "./watch-iterator.ts";

/** Seconds: of a lease that is granted because the caller has named none. */
const SESSION_TTL = 60;
/** Such a lease is renewed as often while its call goes on. */
const RENEW_MS = (SESSION_TTL * 1000) / 3;

export interface OwnClientOptions {
  readonly node: V3NodePort;
  readonly leasePort: LeasePort;
  readonly kv: Kv;
  readonly leases: Leases;
  readonly headers: Headers;
  readonly streams: OpenStreams;
  readonly logger: Logger;
}

/** A whole header. */
export interface Answered<T> {
  readonly header: ResponseHeader;
  readonly found: T;
}

export class OwnClient {
  readonly #options: OwnClientOptions;

  constructor(options: OwnClientOptions) {
    this.#options = options;
  }

  /** The first key that the range finds. */
  async first(request: RangeRequest, call: Call): Promise<Answered<KeyValue | undefined>> {
    const { kv, headers } = this.#options;
    const { header, kvs } = await passingOn(async () => kv.range(request, call, (found) => found));
    return { header: headers.filled(header), found: kvs[0] && plain(kvs[0]) };
  }

  async txn(request: TxnRequest, call: Call): Promise<Answered<TxnResponse>> {
    const { kv, headers } = this.#options;
    const response = await passingOn(async () => kv.txn(request, call, (done) => done));
    return { header: headers.filled(response.header), found: response };
  }

  async delete(key: Uint8Array, call: Call): Promise<ResponseHeader> {
    const { kv, headers } = this.#options;
    const { header } = await passingOn(() => kv.deleteRange(newDeleteRangeRequest({ key }), call));
    return headers.filled(header);
  }

  /** Runs with the lease that the caller has named, or one that ends some time after. */
  async withLease<T>(lease: bigint, call: Call, run: (lease: bigint) => Promise<T>): Promise<T> {
    if (lease !== 0n) return run(lease);
    const { leasePort, leases, logger } = this.#options;
    const { id } = await passingOn(() => leases.grant({ id: 0n, ttl: SESSION_TTL }, call));
    const renewing = setInterval(() => {
      // Who cannot renew it now may next time; else the lease ends, and what hangs on it tells.
      leasePort.leaseKeepAlive(id).catch((error: unknown) => {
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

  /** Resolves when no key with the prefix is left that was created at `maxCreateRevision` or before. */
  async waitDeletes(prefix: string, maxCreateRevision: number, call: Call): Promise<void> {
    for (;;) {
      const { header, found } = await this.first(lastCreated(prefix, maxCreateRevision), call);
      if (found === undefined) return;
      const key = latin1Of(found.key);
      const after = { startRevision: header.revision + 1, noPut: true };
      const pull = this.watch({ key, rangeEnd: "", ...after }, call);
      try {
        await passingOn(() => pull.next());
      } finally {
        pull.close();
      }
    }
  }

  /** To be closed. */
  watch(range: ConstructorParameters<typeof EventPull>[3], call: Call): EventPull {
    return new EventPull(this.#options.node, this.#options.streams, call, range);
  }
}

/** The oldest key with a prefix. */
export function firstCreated(prefix: string): RangeRequest {
  return newRangeRequest({
    ...ofPrefix(prefix),
    sortOrder: SortOrder.ascend,
    sortTarget: SortTarget.create,
    limit: 1,
  });
}

/** The youngest key with a prefix that is not younger than that. */
function lastCreated(prefix: string, maxCreateRevision: number): RangeRequest {
  const order = { sortOrder: SortOrder.descend, sortTarget: SortTarget.create, limit: 1 };
  return newRangeRequest({ ...ofPrefix(prefix), ...order, maxCreateRevision });
}

/** @param prefix Ends in `/`, so the next one is found by its last byte alone. */
export function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}

function ofPrefix(prefix: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  return { key: bytesOfLatin1(prefix), rangeEnd: bytesOfLatin1(endOf(prefix)) };
}

export function plain(kv: KeyValue | Encoded): KeyValue {
  return "encoded" in kv ? decodeKeyValue(kv.encoded) : kv;
}

export function isPut({ type }: { readonly type: number }): boolean {
  return type === EventType.put;
}

/** The end of the call itself keeps its code, and so does that of the server: its clients go to another. All else loses it. */
async function passingOn<T>(ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof RpcError) || isOver(error) || error === RPC_ERRORS.stopped) throw error;
    throw new RpcError(Code.unknown, error.message);
  }
}

/** Whether the caller has gone away, or waits no longer. */
export function isOver(error: unknown): boolean {
  return error instanceof RpcError && (error.code === Code.canceled || error.code === Code.deadlineExceeded);
}
