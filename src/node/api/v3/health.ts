/**
 * `grpc.health.v1.Health`. The only known service name is "", which means the whole member. Source: etcd
 * `server/etcdserver/api/v3rpc/health.go`; grpc-go `health/server.go`.
 */

import { Health, HealthCheckResponse_ServingStatus as ServingStatus } from "#etcd-api/proto/gen/health_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerStream } from "#etcd-api/server/service.ts";
import type { V3Context } from "./context.ts";
import type { MethodTable } from "./method-table.ts";

const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");

/** How often the status is checked while clients watch it. */
const POLL_MS = 100;

/** The member is always serving, except during a defragmentation with `StopGRPCServiceOnDefrag`. */
export function addHealthService(
  table: MethodTable,
  { database, stopGrpcOnDefrag, streams }: V3Context,
): void {
  const watches = new Set<ServerStream<never, { status: ServingStatus }>>();
  let timer: NodeJS.Timeout | undefined;
  let lastStatus: ServingStatus = ServingStatus.SERVING;
  const getStatus = (): ServingStatus =>
    stopGrpcOnDefrag && database.isDefragmenting ? ServingStatus.NOT_SERVING : ServingStatus.SERVING;
  const poll = (): void => {
    const status = getStatus();
    if (watches.size === 0) {
      clearInterval(timer);
      timer = undefined;
    }
    if (status !== lastStatus) for (const stream of watches) stream.write({ status });
    lastStatus = status;
  };

  table.unary(Health.method.check, ({ service }) => {
    if (service !== "") throw UNKNOWN_SERVICE;
    return { status: getStatus() };
  });

  table.serverStream(Health.method.watch, ({ service }, stream) => {
    streams.add(stream, false);
    stream.call.onCancel(() => {
      streams.delete(stream);
      watches.delete(stream);
    });
    // The protocol requires the stream to stay open even if the service is unknown.
    if (service !== "") {
      stream.write({ status: ServingStatus.SERVICE_UNKNOWN });
      return;
    }
    poll();
    watches.add(stream);
    stream.write({ status: lastStatus });
    if (stopGrpcOnDefrag) timer ??= setInterval(poll, POLL_MS).unref();
  });
}
