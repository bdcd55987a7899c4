/** The gRPC methods that etcd 3.6 and later call for `--discovery-token`. They apply the same rules as the v2 API. */

import { USUAL_BYTES } from "#lib/limits/reservation.ts";
import { bidiStream, type Method, type Methods, unary } from "#wire/grpc/service.ts";
import { Health, newHealthCheckResponse, ServingStatus } from "#wire/proto/gen/health.ts";
import { Auth, KV, Watch } from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { isKey } from "../access/key-file.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import { buildV3Header } from "./keys.ts";
import { RegistryKv } from "./kv.ts";
import { UNSUPPORTED_METHOD } from "./rpc-errors.ts";
import { TokenWatchStream, trackWatches } from "./watch-stream.ts";

const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");
const UNSUPPORTED: Method = {
  type: "unary",
  handle() {
    throw UNSUPPORTED_METHOD;
  },
};

/** Returns the methods by path. Watches follow the registry until the service closes. */
export function createV3Methods(services: ProtocolServices): Methods {
  const kv = new RegistryKv(services);
  const watches = trackWatches(services.discovery, services.logger);

  return new Map<string, Method>([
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
    [KV.DeleteRange.path, UNSUPPORTED],
    [KV.Txn.path, UNSUPPORTED],
    [KV.Compact.path, UNSUPPORTED],
    [
      Watch.Watch.path,
      bidiStream(Watch.Watch.decodeRequest, Watch.Watch.encodeResponse, (stream) =>
        new TokenWatchStream(stream, services, watches).start(),
      ),
    ],
    [
      Auth.Authenticate.path,
      unary(Auth.Authenticate.decodeRequest, Auth.Authenticate.encodeResponse, ({ password }) => {
        // A member that was configured with a user continues without authentication after this error.
        if (services.access.newKeys === undefined || !isKey(password)) throw RPC_ERRORS.authNotEnabled;
        // Return the key as the auth token, which the client sends with each call. Checking it there needs no session,
        // and is subject to the rate limit.
        return { header: buildV3Header(services.discovery.baseIndex), token: password };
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
}
