/** The state that all calls of a server share. */
import type { Logger } from "pino";
import type { Code } from "../proto/rpc-error.ts";
import type { Method, ServerCall } from "./service.ts";

export interface CallHost {
  /** Keyed by path. */
  readonly methods: ReadonlyMap<string, ServedMethod>;
  /** Service names, such as `etcdserverpb.KV`. */
  readonly services: ReadonlySet<string>;
  /** The limit for each message of a call. */
  readonly receiveBytesMax: number;
  /** The accepted values of `grpc-encoding`. */
  readonly encodings: readonly string[];
  readonly deadlines: CallDeadlines;
  readonly forwardedFor?: ((call: ServerCall) => string | undefined) | undefined;
  readonly logger: Logger;
}

export interface ServedMethod {
  readonly method: Method;
  readonly metrics: MethodMetrics | undefined;
}

/** Explains, in grpc-go's words, why a path names no method. */
export function describeUnknownMethod({ services }: CallHost, path: string): string {
  const at = path.lastIndexOf("/");
  if (!path.startsWith("/") || at === 0) return `malformed method name: ${JSON.stringify(path)}`;
  const service = path.slice(1, at);
  return services.has(service)
    ? `unknown method ${path.slice(at + 1)} for service ${service}`
    : `unknown service ${service}`;
}

/** The metrics of one gRPC method. */
export interface MethodMetrics {
  started(): void;
  /** Counts a received message by its uncompressed size. */
  received(bytes: number): void;
  /** Counts a message queued for sending by its uncompressed size. */
  sent(bytes: number): void;
  /** Called once for each started call. @param seconds The time from the request headers to the status. */
  handled(code: Code, seconds: number): void;
}

export interface Expiring {
  /** A `performance.now()` value, in milliseconds. */
  readonly deadline: number | undefined;
  expire(): void;
}

/** The resolution of deadlines. */
const TICK_MS = 10;

/**
 * Expires calls at their deadlines. Thousands can be pending and most finish early, so they are grouped by tick and
 * share one timer.
 */
export class CallDeadlines {
  readonly #byTick = new Map<number, Set<Expiring>>();
  #timer: NodeJS.Timeout | undefined;
  /** The last tick that has been processed. */
  #tick = 0;

  add(expiring: Expiring): void {
    const tick = getDeadlineTick(expiring);
    if (tick === undefined) return;
    const bucket = this.#byTick.get(tick);
    if (bucket === undefined) this.#byTick.set(tick, new Set([expiring]));
    else bucket.add(expiring);
    const processed = this.#timer === undefined ? Math.floor(performance.now() / TICK_MS) : this.#tick;
    // A deadline may fall into a tick that has been processed already, so rewind to it.
    this.#tick = Math.min(processed, tick - 1);
    this.#timer ??= setInterval(() => this.#expireDue(), TICK_MS);
  }

  delete(expiring: Expiring): void {
    const tick = getDeadlineTick(expiring);
    if (tick === undefined) return;
    const bucket = this.#byTick.get(tick);
    if (bucket?.delete(expiring) === true && bucket.size === 0) this.#byTick.delete(tick);
  }

  #expireDue(): void {
    const now = Math.floor(performance.now() / TICK_MS);
    while (this.#tick < now) {
      this.#tick++;
      const due = this.#byTick.get(this.#tick);
      if (due === undefined) continue;
      this.#byTick.delete(this.#tick);
      for (const expiring of due) expiring.expire();
    }
    if (this.#byTick.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/** The first tick at which the deadline has passed. */
function getDeadlineTick({ deadline }: Expiring): number | undefined {
  return deadline === undefined ? undefined : Math.floor(deadline / TICK_MS) + 1;
}
