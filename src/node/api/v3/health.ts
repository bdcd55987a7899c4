/**
 * Whether this member serves (grpc.health.v1): as a whole, under the name ``; it knows no other. Source: etcd
 * `server/etcdserver/api/v3rpc/health.go`; grpc-go `health/server.go`.
 */
import type { ServerStream } from "../../../wire/grpc/service.ts";
import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  newHealthCheckResponse,
  ServingStatus,
} from "../../../wire/proto/gen/health.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { DatabasePort } from "./node-port.ts";
import type { OpenStreams } from "./open-streams.ts";

const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");

/** How soon those who watch are told. */
const LOOK_MS = 100;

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
  #told: ServingStatus = ServingStatus.serving;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** @throws RpcError notFound */
  check({ service }: HealthCheckRequest): HealthCheckResponse {
    if (service !== "") throw UNKNOWN_SERVICE;
    return newHealthCheckResponse({ status: this.#status });
  }

  /** Tells at once, and whenever it changes. A service that is not known might be one day. */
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
    this.#look();
    this.#watches.add(stream);
    stream.write(newHealthCheckResponse({ status: this.#told }));
    if (this.#options.stopsOnDefragment) this.#timer ??= setInterval(() => this.#look(), LOOK_MS).unref();
  }

  get #status(): ServingStatus {
    const { database, stopsOnDefragment } = this.#options;
    return stopsOnDefragment && database.isDefragmenting ? ServingStatus.notServing : ServingStatus.serving;
  }

  #look(): void {
    const status = this.#status;
    if (this.#watches.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    if (status !== this.#told)
      for (const stream of this.#watches) stream.write(newHealthCheckResponse({ status }));
    this.#told = status;
  }
}
