/** Turns the replica's tickets into promises. */

import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Response } from "#etcd-api/proto/v3-requests.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { must } from "#lib/assert.ts";
import { apiErrorToRpc } from "../api/v3/with-rpc-errors.ts";
import { ApiError } from "../replica/api-error.ts";
import type { RequestOutcome, TicketOutcome } from "../replica/effects.ts";
import type { NodeMetrics } from "./node-metrics.ts";

type Settled = Exclude<RequestOutcome, { readonly type: "failed" }>;
type Failed = Extract<RequestOutcome, { readonly type: "failed" }>;
type Metrics = Pick<NodeMetrics, "proposalStarted" | "proposalEnded" | "proposalFailed">;

interface Waiting {
  readonly settle: (outcome: Settled) => void;
  readonly fail: (outcome: Failed) => void;
}

export class TicketPromises {
  readonly #waiting = new Map<number, Waiting>();
  readonly #metrics: Metrics;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  /** Waits for the result of a v2 request. Rejects with ApiError. */
  waitForV2Result(ticket: number): Promise<Event | V2Error> {
    return new Promise((resolve, reject) => {
      this.#wait(ticket, {
        settle: (outcome) => resolve(getV2Result(outcome)),
        fail: (outcome) => reject(toApiError(outcome)),
      });
    });
  }

  /** Waits for the response to a v3 request. Rejects with RpcError. */
  waitForV3Response(ticket: number): Promise<V3Response> {
    return new Promise((resolve, reject) => {
      this.#wait(ticket, {
        settle: (outcome) => {
          if (outcome.type === "rejected") reject(outcome.error);
          else resolve(getV3Response(outcome));
        },
        fail: (outcome) => reject(apiErrorToRpc(outcome.reason, outcome.message)),
      });
    });
  }

  /** Waits for a request that has no result. Rejects with ApiError. */
  waitUntilDone(ticket: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#wait(ticket, { settle: () => resolve(), fail: (outcome) => reject(toApiError(outcome)) });
    });
  }

  settle(answers: readonly TicketOutcome[]): void {
    for (const { ticket, outcome } of answers) {
      const waiting = this.#waiting.get(ticket);
      if (waiting === undefined) continue;
      this.#waiting.delete(ticket);
      this.#metrics.proposalEnded();
      if (outcome.type === "failed") this.#fail(waiting, outcome);
      else waiting.settle(outcome);
    }
  }

  /** Rejects all pending promises. */
  stop(): void {
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const each of waiting) {
      this.#metrics.proposalEnded();
      this.#fail(each, STOPPED);
    }
  }

  #wait(ticket: number, waiting: Waiting): void {
    this.#metrics.proposalStarted();
    this.#waiting.set(ticket, waiting);
  }

  #fail(waiting: Waiting, outcome: Failed): void {
    this.#metrics.proposalFailed();
    waiting.fail(outcome);
  }
}

const STOPPED: Failed = { type: "failed", reason: "stopped", message: RPC_ERRORS.stopped.message };

function getV2Result(outcome: Settled): Event | V2Error {
  const result = outcome.type === "applied" ? outcome.result : undefined;
  return must(result, () => "a client's v2 request was applied without a result");
}

function getV3Response(outcome: Settled): V3Response {
  const response = outcome.type === "responded" ? outcome.response : undefined;
  return must(response, () => "a v3 request got a result of the wrong type");
}

const toApiError = ({ reason, message }: Failed): ApiError => new ApiError(reason, message);

export function stoppedError(): ApiError {
  return toApiError(STOPPED);
}
