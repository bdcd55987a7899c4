/** The settings of `createDiscovery`. */
import type { Logger } from "pino";
import type { Registry } from "../registry/registry.ts";
import type { Token } from "../rules/cluster.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import type { StorageOptions } from "./storage-limit.ts";

export interface DiscoveryOptions
  extends StorageOptions,
    Pick<Rules, "clusterTtlMs" | "clientPort" | "zones" | "reservedNames"> {
  /** The service takes ownership of the registry and closes it, even if the service fails to start. */
  readonly registry: Registry;
  /** Milliseconds since 1970. Default: the system's clock. */
  readonly now?: () => number;
  /** Milliseconds on a clock that never jumps. Default: `performance.now`. */
  readonly monotonicNow?: () => number;
  /** Returns a unique token. Default: 128 cryptographically random bits. */
  readonly mintToken?: () => Token;
  /** Default: a week. */
  readonly tokenTtlMs?: number;
  /** The largest `size` of a token, in voting members. Default: 100. */
  readonly maxSize?: number;
  /** Domains that clusters may own, including subdomains. Default: none. */
  readonly allowedDomains?: readonly string[];
  /** How often to delete expired tokens. 0 disables it, and eviction too. Default: 5 minutes. */
  readonly gcIntervalMs?: number;
  /** Whether other name servers copy the zones. Expired tokens are then deleted without waiting for `gcIntervalMs`. */
  readonly hasDnsSecondaries?: boolean;
  /** How many expired tokens are deleted in one batch. Default: 50. */
  readonly gcBatchSize?: number;
  readonly logger?: Logger;
}
