/** The gRPC methods that etcd 3.6 and later call for `--discovery-token`. They apply the same rules as the v2 API. */

import { USUAL_BYTES } from "#lib/limits/reservation.ts";
import { bidiStream, type Method, type Methods, type ServerStream, unary } from "#wire/grpc/service.ts";
import { Health, newHealthCheckResponse, ServingStatus } from "#wire/proto/gen/health.ts";
import { Auth, KV, Watch, type WatchRequest, type WatchResponse } from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { isKey } from "../access/key-file.ts";
import { TOO_MANY_WAIT } from "../access/open-polls.ts";
import { logFailure } from "../service/log-failure.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import { headerAt } from "./keys.ts";
import { RegistryKv } from "./kv.ts";
import { ONLY_DISCOVERY } from "./refusals.ts";
import { TokenWatchStream, trackWatches, type Watches } from "./watch-stream.ts";

export interface V3Service {
  readonly methods: Methods;
  /** Number of open watches. */
  readonly watching: number;
}

/** The code must be Unavailable. After any other code, a waiting member repeats its watch in an endless loop. */
const TOO_MANY = new RpcError(Code.unavailable, TOO_MANY_WAIT);
const REJECT_DELAY_MS = 2000;
const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");

export function createV3Service(services: ProtocolServices): V3Service {
  const kv = new RegistryKv(services);
  const watches = trackWatches(services.discovery);

  const methods = new Map<string, Method>([
    [
      KV.Range.path,
      unary(
        KV.Range.decodeRequest,
        KV.Range.encodeResponse,
        (request, call) => kv.range(request, call),
        () => USUAL_BYTES,
      ),
    ],
    [
      KV.Put.path,
      unary(KV.Put.decodeRequest, KV.Put.encodeResponse, (request, call) => kv.put(request, call)),
    ],
    [KV.DeleteRange.path, refused(ONLY_DISCOVERY)],
    [KV.Txn.path, refused(ONLY_DISCOVERY)],
    [KV.Compact.path, refused(ONLY_DISCOVERY)],
    [
      Watch.Watch.path,
      bidiStream(Watch.Watch.decodeRequest, Watch.Watch.encodeResponse, (stream) =>
        serveWatch(stream, services, watches),
      ),
    ],
    [
      Auth.Authenticate.path,
      unary(Auth.Authenticate.decodeRequest, Auth.Authenticate.encodeResponse, ({ password }) => {
        // A member that was configured with a user continues without authentication after this error.
        if (services.access.newKeys === undefined || !isKey(password)) throw RPC_ERRORS.authNotEnabled;
        // The client sends this back with each call. Checking it there needs no session, and obeys the rate limit.
        return { header: headerAt(services.discovery.baseIndex), token: password };
      }),
    ],
    [
      Health.Check.path,
      unary(Health.Check.decodeRequest, Health.Check.encodeResponse, ({ service }) => {
        if (service !== "") throw UNKNOWN_SERVICE;
        return newHealthCheckResponse({ status: ServingStatus.serving });
      }),
    ],
  ]);
  return {
    methods,
    get watching() {
      return watches.size;
    },
  };
}

function serveWatch(
  stream: ServerStream<WatchRequest, WatchResponse>,
  services: ProtocolServices,
  watches: Watches,
): void {
  const { discovery, clients, polls } = services;
  const onFailure = (error: unknown): void => logFailure(services.logger, stream.call.path, error);
  const address = clients.addressOfCall(stream.call);
  const watchStream = new TokenWatchStream(stream, {
    discovery,
    watches,
    onFailure,
    onClose: () => forget?.(),
  });
  // This error makes the client reconnect and resume without missing an event.
  const end = (): void => watchStream.fail(RPC_ERRORS.stopped);
  const forget = polls.add(address, end);
  if (forget !== undefined) watchStream.start();
  // Delay the error, because the client retries immediately.
  else setTimeout(() => watchStream.fail(TOO_MANY), REJECT_DELAY_MS).unref();
}

function refused(error: RpcError): Method {
  return {
    type: "unary",
    answer() {
      throw error;
    },
  };
}
