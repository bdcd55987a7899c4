/**
 * `v3electionpb.Election`. Source: etcd `server/etcdserver/api/v3election/election.go`,
 * `client/v3/concurrency/election.go`.
 */

import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import type { Call, ServerStream } from "#wire/grpc/service.ts";
import { statusOfError } from "#wire/grpc/status-of-error.ts";
import type {
  CampaignRequest,
  CampaignResponse,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from "#wire/proto/gen/election.ts";
import type { KeyValue } from "#wire/proto/gen/kv.ts";
import {
  newDeleteRangeRequest,
  newPutRequest,
  newRequestOp,
  type ResponseHeader,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { V3Context } from "../context.ts";
import { LeaderObserver } from "./leader-observer.ts";
import {
  createRevisionOf,
  decodedKeyValue,
  enqueueTxn,
  firstCreated,
  ifCreatedAt,
  isCancellation,
  type LockQueue,
} from "./lock-queue.ts";

export class Election {
  readonly #queue: LockQueue;
  readonly #context: V3Context;

  constructor(queue: LockQueue, context: V3Context) {
    this.#queue = queue;
    this.#context = context;
  }

  campaign({ name, lease, value }: CampaignRequest, call: Call): Promise<CampaignResponse> {
    return this.#queue.withLease(lease, call, (held) => this.#campaignBy(name, held, value, call));
  }

  proclaim({ leader, value }: ProclaimRequest, call: Call): Promise<ProclaimResponse> {
    if (leader === undefined) throw RPC_ERRORS.leaderFieldMissing;
    return this.#queue.withLease(leader.lease, call, async (lease) => ({
      header: await this.#proclaim({ ...leader, lease }, value, call),
    }));
  }

  async leader({ name }: LeaderRequest, call: Call): Promise<LeaderResponse> {
    const { header, found } = await this.#queue.first(firstCreated(prefixOf(name)), call);
    if (found === undefined) throw RPC_ERRORS.electionNoLeader;
    return { header, kv: found };
  }

  observe({ name }: LeaderRequest, stream: ServerStream<never, LeaderResponse>): void {
    const observer = new LeaderObserver(prefixOf(name), stream, this.#queue, this.#context);
    observer
      .run()
      .catch((error: unknown) => stream.fail(statusOfError(this.#context.logger, stream.call.path, error)));
  }

  async resign({ leader }: ResignRequest, call: Call): Promise<ResignResponse> {
    if (leader === undefined) throw RPC_ERRORS.leaderFieldMissing;
    return { header: await this.#resign(leader, call) };
  }

  async #campaignBy(
    name: Uint8Array,
    lease: bigint,
    value: Uint8Array,
    call: Call,
  ): Promise<CampaignResponse> {
    const queue = this.#queue;
    const prefix = prefixOf(name);
    const key = bytesOfLatin1(`${prefix}${lease.toString(16)}`);
    const { header, found } = await queue.txn(enqueueTxn(key, value, lease), call);
    const leader = { name, key, rev: createRevisionOf(found, header), lease };
    const existing = found.succeeded ? undefined : found.responses[0]?.responseRange?.kvs[0];
    let isValueSet = existing === undefined || hasValue(decodedKeyValue(existing), value);
    try {
      if (!isValueSet) await this.#proclaim(leader, value, call);
      isValueSet = true;
      await queue.waitDeletes(prefix, leader.rev - 1, call);
    } catch (error) {
      if (!isValueSet || isCancellation(error)) await this.#giveUp(leader, call);
      throw error;
    }
    return { header, leader };
  }

  async #proclaim(leader: LeaderKey, value: Uint8Array, call: Call): Promise<ResponseHeader> {
    const { key, rev, lease } = leader;
    const put = newRequestOp({ requestPut: newPutRequest({ key, value, lease }) });
    const { header, found } = await this.#queue.txn(ifCreatedAt(key, rev, put), call);
    if (!found.succeeded) throw RPC_ERRORS.electionNotLeader;
    return header;
  }

  async #resign({ key, rev }: LeaderKey, call: Call): Promise<ResponseHeader> {
    const deletion = newRequestOp({ requestDeleteRange: newDeleteRangeRequest({ key }) });
    const { header } = await this.#queue.txn(ifCreatedAt(key, rev, deletion), call);
    return header;
  }

  /** Resigns, so that later candidates do not have to wait for an abandoned lease to expire. */
  async #giveUp(leader: LeaderKey, call: Call): Promise<void> {
    try {
      await this.#resign(leader, call);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }
}

const prefixOf = (name: Uint8Array): string => `${latin1Of(name)}/`;

const hasValue = (kv: KeyValue, value: Uint8Array): boolean => Buffer.compare(kv.value, value) === 0;
