/**
 * A stream of lease keep-alives. Responses keep the order of the requests. Renewals run concurrently, so that one
 * leadership check covers many of them. Source: etcd `server/etcdserver/api/v3rpc/lease.go`.
 */

import { type MessageInitShape } from "@bufbuild/protobuf";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerStream } from "#etcd-api/server/service.ts";
import { toRpcStatus } from "#etcd-api/server/to-rpc-status.ts";
import { needsLeader } from "./call-checks.ts";
import type { V3Context } from "./context.ts";
import type { OpenStream } from "./open-streams.ts";

/** The stream is paused while this many requests are unanswered. */
const WAITING_MAX = 256;

/** Resolves to the new TTL in seconds, or rejects with an RpcError. */
type Renew = (lease: bigint) => Promise<number>;
type Response = MessageInitShape<typeof LeaseKeepAliveResponseSchema>;
type Outcome = Response | RpcError;

interface PendingRenewal {
  outcome: Outcome | undefined;
}

export class KeepAliveStream implements OpenStream {
  readonly #stream: ServerStream<LeaseKeepAliveRequest, Response>;
  readonly #context: V3Context;
  readonly #renewLease: Renew;
  readonly #waiting: PendingRenewal[] = [];
  #isReading = true;
  #hasEnded = false;
  #isClosed = false;

  constructor(stream: ServerStream<LeaseKeepAliveRequest, Response>, context: V3Context, renew: Renew) {
    this.#stream = stream;
    this.#context = context;
    this.#renewLease = renew;
  }

  /** Starts serving. The client may already have disconnected. */
  start(): void {
    this.#context.streams.add(this, needsLeader(this.#stream.call));
    this.#stream.onMessage(({ ID }) => this.#renew(ID));
    this.#stream.onEnd(() => {
      this.#hasEnded = true;
      this.#flush();
    });
    this.#stream.onDrain(() => {
      this.#isReading = true;
      this.#flush();
    });
    this.#stream.call.onCancel(() => this.#close());
  }

  fail(error: RpcError): void {
    if (this.#isClosed) return;
    this.#stream.fail(error);
    this.#close();
  }

  #renew(id: bigint): void {
    const { headers, logger } = this.#context;
    // Take the revision now, because the lease may be revoked at a later revision before the response is sent.
    const header = headers.fill();
    const renewal: PendingRenewal = { outcome: undefined };
    const settle = (outcome: Outcome): void => {
      renewal.outcome = outcome;
      this.#flush();
    };
    this.#waiting.push(renewal);
    this.#renewLease(id).then(
      (ttl) => settle({ header, ID: id, TTL: BigInt(ttl) }),
      (error: unknown) => {
        settle(
          error === RPC_ERRORS.leaseNotFound
            ? { header, ID: id }
            : toRpcStatus(logger, this.#stream.call.path, error),
        );
      },
    );
    this.#applyBackpressure();
  }

  /** Sends the finished responses at the front of the queue. */
  #flush(): void {
    while (this.#isReading && this.#waiting[0]?.outcome !== undefined) {
      const { outcome } = this.#waiting[0];
      this.#waiting.shift();
      if (outcome instanceof RpcError) this.fail(outcome);
      else this.#isReading = this.#stream.write(outcome);
    }
    if (this.#isClosed) return;
    if (this.#hasEnded && this.#waiting.length === 0) {
      this.#stream.end();
      this.#close();
    } else this.#applyBackpressure();
  }

  #applyBackpressure(): void {
    if (this.#isReading && this.#waiting.length < WAITING_MAX) this.#stream.resume();
    else this.#stream.pause();
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#waiting.length = 0;
    this.#context.streams.delete(this);
  }
}
