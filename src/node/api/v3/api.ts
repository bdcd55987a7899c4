/**
 * The v3 API: the table of its methods, for the gRPC server and the JSON gateway. Source: etcd
 * `server/etcdserver/api/v3rpc/grpc.go`, `server/embed/serve.go`.
 */

import type { Registry } from "prom-client";
import type { Logger } from "#lib/log/logger.ts";
import type { AuthTokens } from "#node/state/auth/auth-tokens.ts";
import type { Methods } from "#wire/grpc/service.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { Passwords } from "../passwords.ts";
import { rpcRefusal } from "./as-rpc.ts";
import { Auth } from "./auth.ts";
import { Authenticator } from "./authenticator.ts";
import { CallChecks } from "./call-checks.ts";
import { ClusterApi } from "./cluster.ts";
import { Election } from "./concurrency/election.ts";
import { Lock } from "./concurrency/lock.ts";
import { LockQueue } from "./concurrency/lock-queue.ts";
import type { V3Context } from "./context.ts";
import { createGrpcMetrics, type GrpcMetrics } from "./grpc-metrics.ts";
import { Health } from "./health.ts";
import { Kv } from "./kv.ts";
import { Leases } from "./lease.ts";
import { Maintenance } from "./maintenance.ts";
import { MethodTable } from "./method-table.ts";
import { addServices } from "./methods.ts";
import type { V3Ports } from "./node-port.ts";
import { OpenStreams } from "./open-streams.ts";
import { Proposer } from "./proposer.ts";
import { RangeStreams } from "./range-streams.ts";
import { RequestTimers } from "./request-timers.ts";
import { ResponseHeaders } from "./response-headers.ts";
import { RootOnly } from "./root-only.ts";
import { registerDurations, registerV3Metrics } from "./v3-metrics.ts";
import { PROGRESS_MS_MIN, WatchService } from "./watch/watch.ts";

/** The gRPC message limit exceeds `--max-request-bytes` by this much (etcd `grpcOverheadBytes`). */
export const GRPC_OVERHEAD_BYTES = 512 * 1024;

export interface V3ApiOptions {
  readonly ports: V3Ports;
  readonly tokens: AuthTokens;
  /** `--client-cert-auth`: a client without a token is identified by its certificate. */
  readonly clientCertAuth: boolean;
  /** `--bcrypt-cost`. */
  readonly bcryptCost: number;
  /** `--max-txn-ops`. */
  readonly maxTxnOps: number;
  /** `--max-request-bytes`. */
  readonly maxRequestBytes: number;
  /** `--watch-progress-notify-interval`. */
  readonly watchProgressMs: number;
  /** Replaces the default limit on the memory of all watches. */
  readonly watchBytesMax?: number;
  /** The backend quota, or infinity if it is disabled. */
  readonly quotaBytes: number;
  /** `--experimental-stop-grpc-service-on-defrag`. */
  readonly stopsOnDefragment: boolean;
  /** `--warning-unary-request-duration`. */
  readonly slowCallMs?: number;
  /** `--metrics extensive`. */
  readonly isExtensive: boolean;
  readonly registry: Registry;
  readonly logger: Logger;
}

export interface V3Api {
  readonly methods: Methods;
  /** Creates the counters of one method. */
  readonly ofMethod: GrpcMetrics["ofMethod"];
  /** Ends all streams and pending password checks. Other calls continue. */
  close(): Promise<void>;
}

export function createV3Api(options: V3ApiOptions): V3Api {
  const { ports, tokens, clientCertAuth, maxTxnOps, registry, quotaBytes } = options;
  const { node, database } = ports;
  const logger = options.logger.named("node/api/v3");
  const metrics = createGrpcMetrics(
    registry,
    options.isExtensive,
    options.logger.named("node/api/v3/grpc-metrics"),
    options.slowCallMs,
  );
  const passwords = new Passwords(options.bcryptCost, {
    tooMany: () => RPC_ERRORS.tooManyRequests,
    stopped: () => RPC_ERRORS.stopped,
    noBcrypt: (message) => rpcRefusal("noBcrypt", message),
  });
  const streams = new OpenStreams(node);
  const headers = new ResponseHeaders(node);
  const authenticator = new Authenticator({ node, tokens, clientCertAuth, logger });
  const timers = new RequestTimers(registry, node);
  const proposer = new Proposer(node, authenticator, timers);
  const rootOnly = new RootOnly(node, authenticator);
  const context: V3Context = {
    ...ports,
    authenticator,
    proposer,
    rootOnly,
    headers,
    streams,
    timers,
    logger,
  };
  const kv = new Kv({ ...context, maxTxnOps });
  const watch = new WatchService({
    ...context,
    progressMs: Math.max(options.watchProgressMs, PROGRESS_MS_MIN),
    watchBytesMax: options.watchBytesMax,
    fragmentBytes: options.maxRequestBytes + GRPC_OVERHEAD_BYTES,
  });
  const leases = new Leases(context);
  const maintenance = new Maintenance({ ...context, quotaBytes, durations: registerDurations(registry) });
  const queue = new LockQueue({ ...context, kv, leaseService: leases });
  registerV3Metrics(registry, {
    node,
    database,
    watchStreams: () => watch.streamCount,
    watchEvents: () => watch.eventCount,
    quotaBytes,
  });

  const table = new MethodTable(new CallChecks(node, metrics));
  addServices(table, {
    kv,
    ranges: new RangeStreams(context),
    watch,
    leases,
    auth: new Auth({ ...context, passwords, tokens }),
    proposer,
    cluster: new ClusterApi(context),
    maintenance,
    locks: new Lock(queue),
    elections: new Election(queue, context),
    health: new Health({ database, stopsOnDefragment: options.stopsOnDefragment, streams }),
    headers,
  });
  return {
    methods: table.methods,
    ofMethod: metrics.ofMethod,
    async close() {
      streams.close();
      await passwords.close();
    },
  };
}
