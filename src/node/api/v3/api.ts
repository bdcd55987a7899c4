/**
 * The v3 API: the table of its methods, for the gRPC server and the JSON gateway. Source: etcd
 * `server/etcdserver/api/v3rpc/grpc.go`, `server/embed/serve.go`.
 */

import { RangeStreamResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import { KV, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { Methods } from "#etcd-api/server/service.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { Passwords } from "../passwords.ts";
import { addAuthService } from "./auth.ts";
import { Authenticator } from "./authenticator.ts";
import { CallChecks } from "./call-checks.ts";
import { addClusterService } from "./cluster.ts";
import { addElectionService } from "./concurrency/election.ts";
import { addLockService } from "./concurrency/lock.ts";
import { LockQueue } from "./concurrency/lock-queue.ts";
import type { V3ApiOptions, V3Context } from "./context.ts";
import { createGrpcMetrics, type GrpcMetrics } from "./grpc-metrics.ts";
import { addHealthService } from "./health.ts";
import { holdRequest } from "./hold-request.ts";
import { Kv } from "./kv.ts";
import { addLeaseService } from "./lease.ts";
import { addMaintenanceService } from "./maintenance.ts";
import { MethodTable } from "./method-table.ts";
import { OpenStreams } from "./open-streams.ts";
import { Proposer } from "./proposer.ts";
import { RequestTimers } from "./request-timers.ts";
import { ResponseHeaders } from "./response-headers.ts";
import { streamRange } from "./stream-range.ts";
import { registerV3Metrics } from "./v3-metrics.ts";
import { WatchStream } from "./watch/watch-stream.ts";

export interface V3Api {
  readonly methods: Methods;
  readonly getMethodMetrics: GrpcMetrics["getMethodMetrics"];
  readonly identifyCaller: Authenticator["identifyCaller"];
  /** Ends all streams and pending password checks. Other calls continue. */
  close(): void;
}

/** Builds the method table. It also registers the API's metrics, and starts a timer that `close` stops. */
export function createV3Api({ operations, ...options }: V3ApiOptions): V3Api {
  const { tokens, clientCertAuth, registry, isExtensive, slowCallMs } = options;
  const { node } = operations;
  const logger = options.logger.child({ caller: "node/api/v3" });
  const callLogger = options.logger.child({ caller: "node/api/v3/grpc-metrics" });
  const metrics = createGrpcMetrics(registry, isExtensive, callLogger, slowCallMs);
  const authenticator = new Authenticator({ node, tokens, clientCertAuth, logger });
  const timers = new RequestTimers(registry, node);
  const context: V3Context = {
    ...options,
    ...operations,
    authenticator,
    proposer: new Proposer(node, authenticator, timers),
    passwords: new Passwords(options.bcryptCost),
    headers: new ResponseHeaders(node),
    streams: new OpenStreams(node),
    timers,
    watchUsage: { streams: 0, bytes: 0, events: 0 },
    warn: createThrottledLog((fields, msg) => logger.warn(fields, msg)),
    logger,
  };
  registerV3Metrics(context);

  const table = new MethodTable(new CallChecks(node, metrics), context.headers);
  const kv = new Kv(context);
  const queue = new LockQueue(context, kv);
  kv.addTo(table);
  table.serverStream({ ...KV.method.rangeStream, output: RangeStreamResultSchema }, (request, stream) => {
    void holdRequest(request, stream.call, (held) => streamRange(context, held, stream));
  });
  table.bidiStream(Watch.method.watch, (stream) => new WatchStream(stream, context).start());
  addLeaseService(table, context);
  addAuthService(table, context);
  addClusterService(table, context);
  addMaintenanceService(table, context);
  addLockService(table, queue);
  addElectionService(table, queue, context);
  addHealthService(table, context);
  return {
    methods: table.methods,
    getMethodMetrics: metrics.getMethodMetrics,
    identifyCaller: (call) => authenticator.identifyCaller(call),
    close() {
      context.streams.close();
      context.passwords.close();
    },
  };
}
