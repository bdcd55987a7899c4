/**
 * The registry as etcd 3.6 and later ask for it (`--discovery-token`): the few methods of etcd's API that its discovery
 * client calls, over the same rules as the v2 keys. Who asks for any other method is told so.
 */
import { bidiStream, type Method, type Methods, unary } from "../../wire/grpc/service.ts";
import {
  decodeHealthCheckRequest,
  encodeHealthCheckResponse,
  newHealthCheckResponse,
  ServingStatus,
} from "../../wire/proto/gen/health.ts";
import {
  decodePutRequest,
  decodeRangeRequest,
  decodeWatchRequest,
  encodePutResponse,
  encodeRangeResponse,
  encodeWatchResponse,
} from "../../wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "../../wire/proto/rpc-error.ts";
import { TOO_MANY_WAIT } from "../http/limits.ts";
import type { OpenPolls } from "../http/open-polls.ts";
import { logFailure } from "../log-failure.ts";
import { RegistryKv, type RegistryKvServices } from "./kv.ts";
import { ONLY_DISCOVERY } from "./refusals.ts";
import { WatchStream } from "./watch-stream.ts";
import { Watches } from "./watches.ts";

export interface V3Services extends RegistryKvServices {
  readonly polls: OpenPolls;
}

export interface V3Face {
  readonly methods: Methods;
  /** Number of open watches. */
  readonly watching: number;
}

/** Unavailable, as a member that waits takes any other code for news, and asks the same again for ever. */
const TOO_MANY = new RpcError(Code.unavailable, TOO_MANY_WAIT);
const PUT_OFF_MS = 2000;
const UNKNOWN_SERVICE = new RpcError(Code.notFound, "unknown service");

export function createV3Face(services: V3Services): V3Face {
  const kv = new RegistryKv(services);
  const watches = new Watches(services.discovery);

  const methods = new Map<string, Method>([
    [
      "/etcdserverpb.KV/Range",
      unary(decodeRangeRequest, encodeRangeResponse, (request, call) => kv.range(request, call)),
    ],
    [
      "/etcdserverpb.KV/Put",
      unary(decodePutRequest, encodePutResponse, (request, call) => kv.put(request, call)),
    ],
    ["/etcdserverpb.KV/DeleteRange", refused(ONLY_DISCOVERY)],
    ["/etcdserverpb.KV/Txn", refused(ONLY_DISCOVERY)],
    ["/etcdserverpb.KV/Compact", refused(ONLY_DISCOVERY)],
    [
      "/etcdserverpb.Watch/Watch",
      bidiStream(decodeWatchRequest, encodeWatchResponse, (stream) => {
        const { discovery, clients, polls } = services;
        const onFailure = (error: unknown): void => logFailure(services.logger, stream.call.path, error);
        const address = clients.addressOfCall(stream.call);
        const open = new WatchStream(stream, {
          discovery,
          watches,
          address,
          onFailure,
          onClose: () => forget?.(),
        });
        // As a service that stops does: the client connects again, and misses nothing.
        const end = (): void => open.fail(RPC_ERRORS.stopped);
        const forget = polls.add(address, end);
        if (forget !== undefined) open.start();
        // Not at once, because it comes again at once.
        else setTimeout(() => open.fail(TOO_MANY), PUT_OFF_MS).unref();
      }),
    ],
    // A member that was given a user is told that none is needed, and goes on without.
    ["/etcdserverpb.Auth/Authenticate", refused(RPC_ERRORS.authNotEnabled)],
    [
      "/grpc.health.v1.Health/Check",
      unary(decodeHealthCheckRequest, encodeHealthCheckResponse, ({ service }) => {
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

function refused(error: RpcError): Method {
  return {
    type: "unary",
    answer() {
      throw error;
    },
  };
}
