/** The state that all calls of a server share. */
import type { Logger } from "#lib/log/logger.ts";
import type { CallDeadlines } from "./deadlines.ts";
import type { MethodMetrics } from "./metrics.ts";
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
