/**
 * A stream of lease keep-alives. Responses keep the order of the requests. Renewals run concurrently, so that one
 * leadership check covers many of them. Source: etcd `server/etcdserver/api/v3rpc/lease.go`.
 */

import type { Logger } from "#lib/log/logger.ts";
import type { ServerStream } from "#wire/grpc/service.ts";
import { statusOfError } from "#wire/grpc/status-of-error.ts";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { OpenStream } from "./open-streams.ts";
import type { ResponseHeaders } from "./response-headers.ts";

/** The stream is paused while this many requests are unanswered. */
const WAITING_MAX = 256;

export interface KeepAliveOptions {
  readonly headers: ResponseHeaders;
  readonly logger: Logger;
  /** Resolves to the new TTL in seconds, or rejects with an RpcError. */
  readonly renew: (lease: bigint) => Promise<number>;
  readonly onClose: (stream: KeepAliveStream) => void;
}

type Outcome = LeaseKeepAliveResponse | RpcError;

interface PendingRenewal {
  outcome: Outcome | undefined;
}

export class KeepAliveStream implements OpenStream {
  readonly #stream: ServerStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  readonly #options: KeepAliveOptions;
  readonly #waiting: PendingRenewal[] = [];
  #isReading = true;
  #hasEnded = false;
  #isClosed = false;

  constructor(
    stream: ServerStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>,
    options: KeepAliveOptions,
  ) {
    this.#stream = stream;
    this.#options = options;
  }

  /** Starts serving. The client may already have disconnected. */
  start(): void {
    this.#stream.onMessage(({ id }) => this.#renew(id));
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
    const { headers, renew, logger } = this.#options;
    // Take the revision now, because the lease may be revoked at a later revision before the response is sent.
    const header = headers.filled();
    const renewal: PendingRenewal = { outcome: undefined };
    const settle = (outcome: Outcome): void => {
      renewal.outcome = outcome;
      this.#flush();
    };
    this.#waiting.push(renewal);
    renew(id).then(
      (ttl) => settle({ header, id, ttl }),
      (error: unknown) => {
        settle(
          error === RPC_ERRORS.leaseNotFound
            ? { header, id, ttl: 0 }
            : statusOfError(logger, this.#stream.call.path, error),
        );
      },
    );
    this.#applyBackpressure();
  }

  /** Sends the finished responses at the front of the queue. */
  #flush(): void {
    for (
      let first = this.#waiting[0];
      first?.outcome !== undefined && !this.#isClosed;
      first = this.#waiting[0]
    ) {
      if (!this.#isReading) break;
      this.#waiting.shift();
      if (first.outcome instanceof RpcError) this.fail(first.outcome);
      else this.#isReading = this.#stream.write(first.outcome);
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
    this.#options.onClose(this);
  }
}
