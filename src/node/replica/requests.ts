/**
 * What this member is asked for: made into what goes through the log, given a ticket, and let in or refused. Pure.
 */

import {
  encodeInternalRaftRequest,
  type InternalRaftRequest,
  newInternalRaftRequest,
} from "../../wire/proto/gen/raft-internal.ts";
import type { Request } from "../../wire/proto/request.ts";
import { encodeRequest } from "../../wire/proto/request-codec.ts";
import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import type { V3Kind, V3Requests } from "../../wire/proto/v3-requests.ts";
import type { ConfChangeV1 } from "../raft/conf.ts";
import { NO_BYTES } from "../raft/message.ts";
import type { Caller } from "../state/auth/caller.ts";
import type { ApiErrorReason } from "./api-error.ts";
import type { Outbox } from "./effect-queue.ts";
import type { Outcome } from "./effects.ts";
import type { LinearizableReads } from "./linearizable-reads.ts";
import { wellFormed } from "./normalize-request.ts";
import type { PendingRequests } from "./pending-requests.ts";
import type { Proposals } from "./proposal-queue.ts";
import type { RequestIds } from "./request-ids.ts";

/** Committed entries that wait to be applied above which no more requests are taken (etcd maxGapBetweenApplyAndCommitIndex). */
const APPLY_GAP_MAX = 5_000;

/** A WAL of etcd 3.4 cannot be read again with a record of 10 MiB: nothing that large enters the log. */
const PROPOSAL_BYTES_MAX = 10 * 2 ** 20 - 2 ** 12;

const TOO_LARGE: Outcome = { type: "refused", error: RPC_ERRORS.requestTooLarge };

/** etcd's request timeout (`server/config/config.go`, ReqTimeout). */
export const requestTimeoutMs = (electionMs: number): number => 5_000 + 2 * electionMs;

export interface RequestsPorts {
  readonly ids: RequestIds;
  readonly pending: PendingRequests;
  readonly proposals: Proposals;
  readonly reads: LinearizableReads;
  readonly outbox: Outbox;
  readonly timeoutMs: number;
  /** Of the v3 API. */
  readonly requestBytesMax: number;
  /** Committed entries that wait to be applied. */
  readonly applyGap: () => number;
}

export class Requests {
  readonly #ports: RequestsPorts;
  /** Monotonic milliseconds of all that is asked until it is set again. */
  now = 0;

  constructor(ports: RequestsPorts) {
    this.#ports = ports;
  }

  /** Of the v2 API. @returns The ticket of its answer. */
  proposeV2(request: Omit<Request, "id">, timeoutMs: number = this.#ports.timeoutMs): number {
    const { ids, proposals } = this.#ports;
    const ticket = ids.next();
    const whole = wellFormed({ ...request, id: ids.idOf(ticket) });
    const data = encodeRequest(whole);
    if (data.length > PROPOSAL_BYTES_MAX) {
      this.#refuse(ticket, "tooLarge", "etcdserver: request is too large");
    } else if (this.#admit(ticket, data, timeoutMs, whole)) {
      proposals.addData(ticket, data);
    }
    return ticket;
  }

  /** @param caller On whose behalf; undefined: of nobody. @returns The ticket of its answer. */
  proposeV3<K extends V3Kind>(kind: K, request: V3Requests[K], caller?: Caller): number {
    const { ids, proposals, outbox, requestBytesMax, timeoutMs } = this.#ports;
    const ticket = ids.next();
    const whole = this.#v3Request(ticket, kind, request, caller);
    const data = encodeInternalRaftRequest(whole);
    if (data.length > requestBytesMax || data.length > PROPOSAL_BYTES_MAX) {
      outbox.answer(ticket, TOO_LARGE);
    } else if (this.#admit(ticket, data, timeoutMs, undefined, whole)) {
      proposals.addData(ticket, data);
    }
    return ticket;
  }

  /** A membership change; its `id` is given here. @returns The ticket of its answer. */
  proposeConfChange(change: Pick<ConfChangeV1, "type" | "nodeId" | "context">): number {
    const { ids, proposals } = this.#ports;
    const ticket = ids.next();
    if (this.#admit(ticket, NO_BYTES, this.#ports.timeoutMs))
      proposals.addChange(ticket, { version: 1, id: ids.idOf(ticket), ...change });
    return ticket;
  }

  /** @returns The ticket of its answer. */
  readIndex(timeoutMs: number = this.#ports.timeoutMs): number {
    const ticket = this.#ports.ids.next();
    if (this.#admit(ticket, NO_BYTES, timeoutMs)) this.#ports.reads.add(ticket);
    return ticket;
  }

  /** Returns an id that is unique in the cluster. */
  nextId(): bigint {
    const { ids } = this.#ports;
    return ids.idOf(ids.next());
  }

  /** The bytes of a request that nobody waits for: if it gets lost, it is made again in its time. */
  unasked(request: Omit<Request, "id">): Uint8Array {
    return encodeRequest({ ...request, id: this.nextId() });
  }

  /** The same of the v3 API. */
  unaskedV3<K extends V3Kind>(kind: K, request: V3Requests[K], caller: Caller | undefined): Uint8Array {
    return encodeInternalRaftRequest(this.#v3Request(this.#ports.ids.next(), kind, request, caller));
  }

  #v3Request<K extends V3Kind>(
    ticket: number,
    kind: K,
    request: V3Requests[K],
    caller: Caller | undefined,
  ): InternalRaftRequest {
    const { username = "", authRevision = 0 } = caller ?? {};
    const header = { id: this.#ports.ids.idOf(ticket), username, authRevision };
    return newInternalRaftRequest({ header, [kind]: request });
  }

  /** @returns False if it was refused, and answered. */
  #admit(
    ticket: number,
    data: Uint8Array,
    timeoutMs: number,
    request?: Request,
    v3?: InternalRaftRequest,
  ): boolean {
    const { pending, applyGap } = this.#ports;
    // Reads, which put nothing into the log, wait until this member has caught up.
    const isBehind = data.length > 0 && applyGap() > APPLY_GAP_MAX;
    if (isBehind || !pending.hasRoomFor(data)) {
      this.#refuse(ticket, "tooManyRequests", "etcdserver: too many requests");
      return false;
    }
    const { now } = this;
    pending.add({ ticket, startedAt: now, deadline: now + timeoutMs, data, request, v3 });
    return true;
  }

  #refuse(ticket: number, reason: ApiErrorReason, message: string): void {
    this.#ports.outbox.answer(ticket, { type: "failed", reason, message });
  }
}
