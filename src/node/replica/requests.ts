/** Encodes local requests and admits or rejects them. Each request gets a ticket that identifies its outcome. Pure. */

import { create, isMessage } from "@bufbuild/protobuf";
import {
  type InternalRaftRequest,
  InternalRaftRequestSchema,
  type RequestHeader,
} from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { encodeEntry } from "#etcd-api/proto/kv/kv-encoders.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3RequestInits } from "#etcd-api/proto/v3-requests.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { ConfChangeV1 } from "#raft/conf.ts";
import { NO_BYTES } from "#raft/message.ts";
import type { ApiErrorReason } from "./api-error.ts";
import type { EffectQueue } from "./effect-queue.ts";
import type { RequestOutcome } from "./effects.ts";
import type { LinearizableReads } from "./linearizable-reads.ts";
import type { PendingRequests } from "./pending-requests.ts";
import type { ProposalQueue } from "./proposal-queue.ts";
import type { RequestIds } from "./request-ids.ts";

/**
 * Proposals are rejected while more than this many committed entries have not been applied (etcd
 * maxGapBetweenApplyAndCommitIndex).
 */
const APPLY_GAP_MAX = 5_000;

/** Larger proposals are rejected, because etcd 3.4 cannot read a WAL record of 10 MiB. */
const PROPOSAL_BYTES_MAX = 10 * 2 ** 20 - 2 ** 12;

const TOO_LARGE: RequestOutcome = { type: "rejected", error: RPC_ERRORS.requestTooLarge };

/** etcd's request timeout (`server/config/config.go`, ReqTimeout). */
export const getRequestTimeoutMs = (electionMs: number): number => 5_000 + 2 * electionMs;

export interface RequestsOptions {
  readonly ids: RequestIds;
  readonly pending: PendingRequests;
  readonly proposals: ProposalQueue;
  readonly reads: LinearizableReads;
  readonly effects: EffectQueue;
  readonly timeoutMs: number;
  /** Applies to v3 requests only. */
  readonly requestBytesMax: number;
  /** Returns the number of committed entries that are not applied yet. */
  readonly applyGap: () => number;
}

export class Requests {
  readonly #options: RequestsOptions;
  /** The start time for new requests, in monotonic milliseconds. */
  now = 0;

  constructor(options: RequestsOptions) {
    this.#options = options;
  }

  proposeV2(request: Omit<Request, "id">, timeoutMs = this.#options.timeoutMs): number {
    const { ids, proposals } = this.#options;
    const ticket = ids.next();
    const full = normalizeRequest({ ...request, id: ids.toFullId(ticket) });
    const data = encodeRequest(full);
    if (data.length > PROPOSAL_BYTES_MAX) {
      this.#reject(ticket, "tooLarge", "etcdserver: request is too large");
    } else if (this.#admit(ticket, data, timeoutMs, full)) {
      proposals.addData(ticket, data);
    }
    return ticket;
  }

  proposeV3<K extends V3Kind>(kind: K, request: V3RequestInits[K], caller?: AuthCaller): number {
    const { ids, proposals, effects, requestBytesMax, timeoutMs } = this.#options;
    const ticket = ids.next();
    const full = this.#buildV3Request(ticket, kind, request, caller);
    const data = encodeEntry(full);
    // The size limit is meant for clients, and must not keep a member from publishing its attributes.
    const isLimited = kind !== "clusterMemberAttrSet";
    if ((isLimited && data.length > requestBytesMax) || data.length > PROPOSAL_BYTES_MAX) {
      effects.respond(ticket, TOO_LARGE);
    } else if (this.#admit(ticket, data, timeoutMs, undefined, full)) {
      proposals.addData(ticket, data);
    }
    return ticket;
  }

  proposeConfChange(change: Pick<ConfChangeV1, "type" | "nodeId" | "context">): number {
    const { ids, proposals } = this.#options;
    const ticket = ids.next();
    if (this.#admit(ticket, NO_BYTES, this.#options.timeoutMs))
      proposals.addChange(ticket, { version: 1, id: ids.toFullId(ticket), ...change });
    return ticket;
  }

  readIndex(timeoutMs = this.#options.timeoutMs): number {
    const ticket = this.#options.ids.next();
    if (this.#admit(ticket, NO_BYTES, timeoutMs)) this.#options.reads.add(ticket);
    return ticket;
  }

  /** Returns an id that is unique in the cluster. */
  nextId(): bigint {
    const { ids } = this.#options;
    return ids.toFullId(ids.next());
  }

  /** Encodes a request that gets no ticket. The leader's periodic tasks repeat such a request if it is lost. */
  encodeUntrackedV2(request: Omit<Request, "id">): Uint8Array {
    return encodeRequest({ ...request, id: this.nextId() });
  }

  encodeUntrackedV3<K extends V3Kind>(
    kind: K,
    request: V3RequestInits[K],
    caller: AuthCaller | undefined,
  ): Uint8Array {
    return encodeEntry(this.#buildV3Request(this.#options.ids.next(), kind, request, caller));
  }

  #buildV3Request<K extends V3Kind>(
    ticket: number,
    kind: K,
    request: V3RequestInits[K],
    caller: AuthCaller | undefined,
  ): InternalRaftRequest {
    const { username = "", authRevision = 0 } = caller ?? {};
    const header: RequestHeader = {
      $typeName: "etcdserverpb.RequestHeader",
      ID: this.#options.ids.toFullId(ticket),
      username,
      authRevision: BigInt(authRevision),
    };
    // A client's request is a whole message already, and `create` would visit all 31 fields of the entry.
    const fields: object = { [kind]: request };
    if (isMessage(request as unknown))
      return { $typeName: "etcdserverpb.InternalRaftRequest", ID: 0n, header, ...fields };
    return create(InternalRaftRequestSchema, { header, ...fields });
  }

  /** Registers a request as pending. Returns false if it was rejected, in which case the failure is already queued. */
  #admit(
    ticket: number,
    data: Uint8Array,
    timeoutMs: number,
    request?: Request,
    v3?: InternalRaftRequest,
  ): boolean {
    const { pending, applyGap } = this.#options;
    // Reads add nothing to the log, so they may wait until this member has caught up.
    const isBehind = data.length > 0 && applyGap() > APPLY_GAP_MAX;
    if (isBehind || !pending.hasRoomFor(data)) {
      this.#reject(ticket, "tooManyRequests", "etcdserver: too many requests");
      return false;
    }
    const { now } = this;
    pending.add({ ticket, startedAt: now, deadline: now + timeoutMs, data, request, v3 });
    return true;
  }

  #reject(ticket: number, reason: ApiErrorReason, message: string): void {
    this.#options.effects.respond(ticket, { type: "failed", reason, message });
  }
}

/**
 * Returns the request as other members will decode it: lone surrogates become U+FFFD, and times wrap to 64 bits. The
 * proposer skips decoding, and must still apply the same request as the others.
 */
function normalizeRequest(request: Request): Request {
  const { path, val, prevValue, expiration } = request;
  const isNormal =
    path.isWellFormed() &&
    val.isWellFormed() &&
    prevValue.isWellFormed() &&
    (expiration === 0n || BigInt.asIntN(64, expiration) === expiration);
  if (isNormal) return request;
  return {
    ...request,
    path: path.toWellFormed(),
    val: val.toWellFormed(),
    prevValue: prevValue.toWellFormed(),
    expiration: BigInt.asIntN(64, expiration),
  };
}
