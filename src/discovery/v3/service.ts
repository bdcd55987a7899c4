/** The gRPC methods that etcd 3.6 and later call for `--discovery-token`. They apply the same rules as the v2 API. */

import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Health, HealthCheckResponse_ServingStatus } from "#etcd-api/proto/gen/health_pb.ts";
import {
  Auth,
  KV,
  Watch,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import {
  bidiStream,
  expectSmallResponse,
  type Method,
  type Methods,
  type ServerCall,
  unary,
} from "#etcd-api/server/service.ts";
import { isKey } from "../access/key-file.ts";
import { GRPC_REQUEST_FIELDS_MAX } from "../config/limits.ts";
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
    serveUnary(KV.method.range, (request, call) => kv.range(request, call)),
    serveUnary(KV.method.put, (request, call) => kv.put(request, call)),
    [getMethodPath(KV.method.deleteRange), UNSUPPORTED],
    [getMethodPath(KV.method.txn), UNSUPPORTED],
    [getMethodPath(KV.method.compact), UNSUPPORTED],
    [
      getMethodPath(Watch.method.watch),
      bidiStream(
        (bytes) => decodeRequest(WatchRequestSchema, bytes),
        (response: WatchResponse) => encodeMessage(WatchResponseSchema, response),
        (stream) => new TokenWatchStream(stream, services, watches).start(),
      ),
    ],
    serveUnary(Auth.method.authenticate, ({ password }) => {
      // A member that was configured with a user continues without authentication after this error.
      if (services.access.newKeys === undefined || !isKey(password)) throw RPC_ERRORS.authNotEnabled;
      // Return the key as the auth token, which the client sends with each call. Checking it there needs no session,
      // and is subject to the rate limit.
      return { header: buildV3Header(services.discovery.baseIndex), token: password };
    }),
    serveUnary(Health.method.check, ({ service }) => {
      if (service !== "") throw UNKNOWN_SERVICE;
      return { status: HealthCheckResponse_ServingStatus.SERVING };
    }),
  ]);
}

/** @throws RpcError requestTooLarge; RefusedError malformed_message */
function decodeRequest<S extends DescMessage>(schema: S, bytes: Uint8Array): MessageShape<S> {
  let fields = 0;
  return decodeMessage(schema, bytes, () => {
    if (++fields > GRPC_REQUEST_FIELDS_MAX) throw RPC_ERRORS.requestTooLarge;
  });
}

function serveUnary<I extends DescMessage, O extends DescMessage>(
  method: RpcMethod<I, O>,
  handle: (request: MessageShape<I>, call: ServerCall) => MessageInitShape<O> | Promise<MessageInitShape<O>>,
): [path: string, Method] {
  const decode = (bytes: Uint8Array): MessageShape<I> => decodeRequest(method.input, bytes);
  const encode = (response: MessageInitShape<O>): Uint8Array => encodeMessage(method.output, response);
  return [getMethodPath(method), unary(decode, encode, handle, expectSmallResponse)];
}
