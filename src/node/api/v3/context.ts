/** The settings and parts that the v3 services share. `createV3Api` creates them once. */
import type { Registry } from "@prometheus-io/client";
import type { Logger } from "pino";
import type { V3Config } from "#etcd-core/config/v3-config.ts";
import type { AuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import type { Passwords } from "../passwords.ts";
import type { Authenticator } from "./authenticator.ts";
import type { OpenStreams } from "./open-streams.ts";
import type { Proposer } from "./proposer.ts";
import type { RequestTimers } from "./request-timers.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import type { V3Operations } from "./v3-node.ts";

/** The gRPC message limit exceeds `--max-request-bytes` by this much (etcd `grpcOverheadBytes`). */
export const GRPC_OVERHEAD_BYTES = 512 * 1024;

type Setting =
  "bcryptCost" | "maxTxnOps" | "watchProgressMs" | "quotaBytes" | "stopGrpcOnDefrag" | "slowCallMs";

export interface V3ApiOptions extends Pick<V3Config, Setting> {
  readonly operations: V3Operations;
  readonly tokens: AuthTokens;
  /** `--client-cert-auth`: a client without a token is identified by its certificate. */
  readonly clientCertAuth: boolean;
  /** `--max-request-bytes`. */
  readonly maxRequestBytes: number;
  /** The limit on the estimated memory of all watches. The default is 1 GiB. */
  readonly watchBytesMax?: number;
  /** `--metrics extensive`. */
  readonly isExtensive: boolean;
  readonly registry: Registry;
  readonly logger: Logger;
}

export interface V3Context extends Omit<V3ApiOptions, "operations">, V3Operations {
  readonly authenticator: Authenticator;
  readonly proposer: Proposer;
  readonly passwords: Passwords;
  readonly headers: ResponseHeaders;
  readonly streams: OpenStreams;
  readonly timers: RequestTimers;
  /** The open watch streams, the estimated memory of their watches, and all events sent. Each stream updates it. */
  readonly watchUsage: { streams: number; bytes: number; events: number };
  /** Logs at most one line a second, for warnings that a client can cause at will. */
  readonly warn: (fields: LogFields, msg: string) => void;
}
