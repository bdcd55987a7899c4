/** What is counted of one method's calls. */
import type { Code } from "../proto/rpc-error.ts";

export interface MethodMetrics {
  started(): void;
  /** A message has come. @param bytes Uncompressed. */
  received(bytes: number): void;
  /** A message was given to be sent. @param bytes Uncompressed. */
  sent(bytes: number): void;
  /** Once for each that started. @param seconds From the headers to the status. */
  handled(code: Code, seconds: number): void;
}
