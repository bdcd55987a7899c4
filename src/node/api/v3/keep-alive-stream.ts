/**
 * A stream of keep-alives: each is answered, in the order in which they came. They are done side by side, so that the
 * leader confirms for many at once that it is still the leader. Source: etcd `server/etcdserver/api/v3rpc/lease.go`.
 */

import type { Logger } from "../../../lib/logger.ts";
import type { ServerStream } from "../../../wire/grpc/service.ts";
import { statusOfError } from "../../../wire/grpc/status-of-error.ts";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Headers } from "./headers.ts";
import type { OpenStream } from "./open-streams.ts";

/** Begun and not answered; more are not taken from the client. */
const WAITING_MAX = 256;

export interface KeepAliveOptions {
  readonly headers: Headers;
  readonly logger: Logger;
  /** @returns the seconds that it has from now on. @throws RpcError, by the promise */
  readonly renew: (lease: bigint) => Promise<number>;
  readonly onClose: (stream: KeepAliveStream) => void;
}

type Outcome = LeaseKeepAliveResponse | RpcError;

/** In its place in the order; undefined until it is known. */
interface Place {
  outcome: Outcome | undefined;
}

export class KeepAliveStream implements OpenStream {
  readonly #stream: ServerStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  readonly #options: KeepAliveOptions;
  readonly #waiting: Place[] = [];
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

  /** Begins to serve; the client may be gone already. */
  start(): void {
    this.#stream.onMessage(({ id }) => this.#renew(id));
    this.#stream.onEnd(() => {
      this.#hasEnded = true;
      this.#answer();
    });
    this.#stream.onDrain(() => {
      this.#isReading = true;
      this.#answer();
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
    // As of now, not of when it is answered: the lease may be revoked in between, at a later revision.
    const header = headers.filled();
    const place: Place = { outcome: undefined };
    const settle = (outcome: Outcome): void => {
      place.outcome = outcome;
      this.#answer();
    };
    this.#waiting.push(place);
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
    this.#regulate();
  }

  /** Whatever is known from the front on. */
  #answer(): void {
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
    } else this.#regulate();
  }

  #regulate(): void {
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
