/**
 * `grpc.health.v1.Health`. The only known service name is "", which means the whole member. Source: etcd
 * `server/etcdserver/api/v3rpc/health.go`; grpc-go `health/server.go`.
 */
import type { ServerStream } from "#wire/grpc/service.ts";
import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  newHealthCheckResponse,
  ServingStatus,
} from "#wire/proto/gen/health.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import type { DatabasePort } from "./node-port.ts";
import type { OpenStreams } from "./open-streams.ts";

const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");

/** How often the status is checked while clients watch it. */
const POLL_MS = 100;

export interface HealthOptions {
  readonly database: Pick<DatabasePort, "isDefragmenting">;
  /** `--experimental-stop-grpc-service-on-defrag`. */
  readonly stopsOnDefragment: boolean;
  readonly streams: OpenStreams;
}

type Watch = ServerStream<never, HealthCheckResponse>;

export class Health {
  readonly #options: HealthOptions;
  readonly #watches = new Set<Watch>();
  #timer: NodeJS.Timeout | undefined;
  #lastStatus: ServingStatus = ServingStatus.serving;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** @throws RpcError notFound */
  check({ service }: HealthCheckRequest): HealthCheckResponse {
    if (service !== "") throw UNKNOWN_SERVICE;
    return newHealthCheckResponse({ status: this.#status });
  }

  /** Sends the status now and after each change. The protocol keeps the stream of an unknown service open. */
  watch({ service }: HealthCheckRequest, stream: Watch): void {
    const { streams } = this.#options;
    streams.add(stream, false);
    stream.call.onCancel(() => {
      streams.delete(stream);
      this.#watches.delete(stream);
    });
    if (service !== "") {
      stream.write(newHealthCheckResponse({ status: ServingStatus.serviceUnknown }));
      return;
    }
    this.#poll();
    this.#watches.add(stream);
    stream.write(newHealthCheckResponse({ status: this.#lastStatus }));
    if (this.#options.stopsOnDefragment) this.#timer ??= setInterval(() => this.#poll(), POLL_MS).unref();
  }

  get #status(): ServingStatus {
    const { database, stopsOnDefragment } = this.#options;
    return stopsOnDefragment && database.isDefragmenting ? ServingStatus.notServing : ServingStatus.serving;
  }

  #poll(): void {
    const status = this.#status;
    if (this.#watches.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    if (status !== this.#lastStatus)
      for (const stream of this.#watches) stream.write(newHealthCheckResponse({ status }));
    this.#lastStatus = status;
  }
}
