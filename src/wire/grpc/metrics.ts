/** The metrics of one gRPC method. */
import type { Code } from "../proto/rpc-error.ts";

export interface MethodMetrics {
  started(): void;
  /** Counts a received message by its uncompressed size. */
  received(bytes: number): void;
  /** Counts a message queued for sending by its uncompressed size. */
  sent(bytes: number): void;
  /** Called once for each started call. @param seconds The time from the request headers to the status. */
  handled(code: Code, seconds: number): void;
}
