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
import { decodePutRequest, decodeRangeRequest } from "#etcd-api/proto/kv/kv-decoders.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { Reader } from "#etcd-api/proto/wire.ts";
import {
  bidiStream,
  type Decode,
  decodeOrFail,
  type Encode,
  expectSmallResponse,
  type Method,
  type Methods,
  type ServerCall,
  unary,
} from "#etcd-api/server/service.ts";
import type { Slot } from "#lib/limits/fair-slots.ts";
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
    serveKv(services, KV.method.range, decodeRangeRequest, (request, call, slot) =>
      kv.range(request, call, slot),
    ),
    serveKv(services, KV.method.put, decodePutRequest, (request, call, slot) => kv.put(request, call, slot)),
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
    serveUnary(services, Auth.method.authenticate, ({ password }) => {
      // A member that was configured with a user continues without authentication after this error.
      if (services.access.newKeys === undefined || !isKey(password)) throw RPC_ERRORS.authNotEnabled;
      // Return the key as the auth token, which the client sends with each call. Checking it there needs no session,
      // and is subject to the rate limit.
      return { header: buildV3Header(services.discovery.tokens.baseIndex), token: password };
    }),
    serveUnary(services, Health.method.check, ({ service }) => {
      if (service !== "") throw UNKNOWN_SERVICE;
      return { status: HealthCheckResponse_ServingStatus.SERVING };
    }),
  ]);
}

/** @throws RpcError requestTooLarge; RefusedError malformed_message */
export function decodeRequest<S extends DescMessage>(schema: S, bytes: Uint8Array): MessageShape<S> {
  let fields = 0;
  return decodeMessage(schema, bytes, () => {
    if (++fields > GRPC_REQUEST_FIELDS_MAX) throw RPC_ERRORS.requestTooLarge;
  });
}

type Handle<Request, Response> = (
  request: Request,
  call: ServerCall,
  slot: Slot,
) => Response | Promise<Response>;
type Route = [path: string, Method];

/** Serves a method of which every member makes several calls, with the codecs that are faster than the library's. */
function serveKv<I extends DescMessage>(
  services: ProtocolServices,
  method: RpcMethod<I, DescMessage>,
  decodeFlat: Decode<MessageShape<I>>,
  handle: Handle<MessageShape<I>, Uint8Array>,
): Route {
  const decode = (bytes: Uint8Array): MessageShape<I> => {
    const reader = new Reader(bytes, method.input.name);
    for (let fields = 1; reader.next(); fields++) {
      if (fields > GRPC_REQUEST_FIELDS_MAX) throw RPC_ERRORS.requestTooLarge;
      reader.skip();
    }
    return decodeFlat(bytes);
  };
  // Without the copy, a response that its client does not read would keep a whole slab, which no limit counts.
  return [getMethodPath(method), admitUnary(services, decode, (response) => response.slice(), handle)];
}

function serveUnary<I extends DescMessage, O extends DescMessage>(
  services: ProtocolServices,
  method: RpcMethod<I, O>,
  handle: Handle<MessageShape<I>, MessageInitShape<O>>,
): Route {
  const decode = (bytes: Uint8Array): MessageShape<I> => decodeRequest(method.input, bytes);
  const encode = (response: MessageInitShape<O>): Uint8Array => encodeMessage(method.output, response);
  return [getMethodPath(method), admitUnary(services, decode, encode, handle)];
}

/** A call is only decoded once it has a slot. It keeps the slot until its handler returns, even if it is cancelled. */
function admitUnary<Request, Response>(
  { clients, slots }: ProtocolServices,
  decode: Decode<Request>,
  encode: Encode<NoInfer<Response>>,
  handle: Handle<Request, Response>,
): Method {
  const admit = async (bytes: Uint8Array, call: ServerCall): Promise<Response> => {
    const slot = slots.claim(bytes.length, clients.getCallAddress(call), call);
    if (!slot.tryTake()) await slot.nextTurn();
    try {
      return await handle(decodeOrFail(decode, bytes), call, slot);
    } finally {
      slot.release();
    }
  };
  // `unary` first waits until the client has room for a response, which a client that does not read can drag out.
  return unary((bytes) => bytes, encode, admit, expectSmallResponse);
}
