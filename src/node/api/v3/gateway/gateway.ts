/**
 * The JSON gateway: the v3 API over HTTP/1.1, for clients without gRPC. It calls the methods directly. Source: etcd
 * `server/embed/serve.go` (registerGateway, createAccessController); grpc-gateway `runtime/mux.go`, `runtime/handler.go`.
 */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import type { Readable, Writable } from "node:stream";
import type { DescMessage, DescMethod } from "@bufbuild/protobuf";
import type { Logger } from "pino";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { Auth, Cluster, KV, Lease, Maintenance, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, messageTooLarge, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcType } from "#etcd-api/proto/rpc-method.ts";
import type { MethodMetrics } from "#etcd-api/server/call-host.ts";
import { METADATA_NAMES, parseTimeout } from "#etcd-api/server/request-head.ts";
import { NO_ROOM } from "#etcd-api/server/run-with-reservation.ts";
import { awaitWholeMessage, type Method, type Methods, type UnaryMethod } from "#etcd-api/server/service.ts";
import { toRpcStatus } from "#etcd-api/server/to-rpc-status.ts";
import { must } from "#lib/assert.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { formatRemoteAddress } from "#lib/host-port.ts";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { getLane } from "#lib/limits/scheduler.ts";
import { runToEnd, STEP_BYTES, type Steps } from "#lib/limits/steps.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { forgetHead } from "#net/server/held-request.ts";
import { takeUpgrade } from "#net/server/upgrade.ts";
import { JsonError } from "#node/api/http/json-splitter.ts";
import { IncomingRequest } from "#node/api/http/request.ts";
import { type ApiResponse, type HeaderList, plainError } from "#node/api/http/response.ts";
import { findRequestAccount, sendResponse, writeHead } from "#node/api/http/send.ts";
import { GatewayCall, type GatewayCallOptions } from "./gateway-call.ts";
import { type GatewayDialect, getGatewayDialect } from "./gateway-dialect.ts";
import { GatewayStream, RESULT_HEADERS } from "./gateway-stream.ts";
import { JsonParts } from "./json-parts.ts";
import { createRequestSplitter, encodeJsonRequest, UNEXPECTED_END } from "./json-request.ts";
import { formatJsonResponse, isShortMessage } from "./json-response.ts";
import { JsonWriter } from "./json-writer.ts";
import { getWebSocketCallHeaders, type WebSocketStream, WebSockets } from "./web-socket.ts";

/** JSON may be this many times larger than its message, to allow for base64, field names and white space. */
const JSON_SIZE_FACTOR = 4;

/**
 * If a rejected body is larger than any message, the error response is delayed by 1 ms for this many bytes, which is
 * half a second for 8 MiB. Otherwise a client that retries at once could keep the node busy just reading its requests.
 */
const REJECTED_BYTES_PER_MS = 16 * 1024;

export interface JsonGatewayOptions {
  readonly methods: Methods;
  readonly metrics: (path: string, type: RpcType) => MethodMetrics;
  /** The gRPC server's size limit for one message. */
  readonly receiveBytesMax: number;
  /** `--client-cert-auth`. */
  readonly clientCertAuth: boolean;
  /** The etcd version that the node presents. */
  readonly serverVersion: () => string;
  readonly isAuthEnabled: () => boolean;
  readonly logger: Logger;
}

/** Sends the result of a unary call over HTTP or a WebSocket. */
interface Reply {
  readonly reject: (error: RpcError) => void;
  readonly body: Writable;
  readonly sendHead?: (headers: HeaderList) => void;
}

interface Route {
  readonly path: string;
  readonly method: Method;
  readonly request: DescMessage;
  readonly response: DescMessage;
  readonly metrics: MethodMetrics;
}

export class Gateway {
  readonly #options: JsonGatewayOptions;
  readonly #jsonBytesMax: number;
  readonly #webSockets: WebSockets;
  readonly #routes = new Map<string, Route>();

  constructor(options: JsonGatewayOptions) {
    this.#options = options;
    this.#jsonBytesMax = options.receiveBytesMax * JSON_SIZE_FACTOR;
    this.#webSockets = new WebSockets(this.#jsonBytesMax);
    for (const [url, rpc] of Object.entries(GATEWAY_ROUTES)) {
      const path = getMethodPath(rpc);
      const method = must(options.methods.get(path), () => `no method ${path}`);
      const metrics = options.metrics(path, method.type);
      this.#routes.set(url, { path, method, request: rpc.input, response: rpc.output, metrics });
    }
  }

  /**
   * Like etcd, rejects a client whose certificate has a common name, because the gateway would ignore that identity.
   * @param names The common names in the client's certificate chain, leaf first.
   */
  checkCertificateNames(names: readonly string[]): ApiResponse | undefined {
    if (!this.#options.clientCertAuth || !this.#options.isAuthEnabled() || (names[0] ?? "") === "")
      return undefined;
    return plainError(400, NAME_IGNORED);
  }

  /**
   * Serves a request over HTTP or a WebSocket.
   * @param path A clean path under `/v3/`.
   * @param extra Headers that are added to every response.
   */
  handle(incoming: IncomingMessage, outgoing: ServerResponse, path: string, extra: HeaderList): void {
    const route = this.#routes.get(path);
    const upgrade = takeUpgrade(incoming, outgoing);
    if (upgrade !== undefined)
      try {
        this.#webSockets.accept(upgrade, (opened) => this.#serveWebSocket(incoming, opened, route));
      } catch (error) {
        logBug(this.#options.logger, `WebSocket ${path}`, error);
        upgrade.socket.destroy();
      }
    else if (route === undefined) sendResponse(outgoing, this.#dialect.notFound, extra);
    else if (incoming.method !== "POST") sendResponse(outgoing, this.#dialect.wrongMethod, extra);
    else this.#serveHttp(incoming, outgoing, route, extra);
  }

  get #dialect(): GatewayDialect {
    return getGatewayDialect(this.#options.serverVersion());
  }

  #serveHttp(incoming: IncomingMessage, outgoing: ServerResponse, route: Route, extra: HeaderList): void {
    const call = buildCallOptions(incoming, incoming.headers, route);
    const reject = (error: RpcError): void =>
      sendResponse(
        outgoing,
        this.#dialect.toErrorResponse(error),
        error === NO_ROOM ? [...extra, "Retry-After", "1"] : extra,
      );
    if (call instanceof RpcError) {
      reject(call);
      return;
    }
    const announced = Number(incoming.headers["content-length"] ?? this.#jsonBytesMax + 1);
    forgetHead(incoming);
    const { method } = route;
    if (method.type !== "unary") {
      this.#openStream(incoming, incoming, outgoing, route, call, (status, headers) =>
        writeHead(outgoing, status, [...extra, ...headers]),
      );
      return;
    }
    let bodyBytes = 0;
    const reply: Reply = {
      reject: (error) => {
        if (bodyBytes <= this.#options.receiveBytesMax) reject(error);
        else {
          const timer = setTimeout(reject, bodyBytes / REJECTED_BYTES_PER_MS, error);
          outgoing.once("close", () => clearTimeout(timer));
        }
      },
      body: outgoing,
      sendHead: (headers) => writeHead(outgoing, 200, [...extra, ...headers, ...RESULT_HEADERS]),
    };
    new IncomingRequest(incoming).readBody(
      this.#jsonBytesMax,
      (body) => {
        bodyBytes = body?.length ?? this.#jsonBytesMax;
        if (body === undefined) reply.reject(messageTooLarge(announced, this.#options.receiveBytesMax));
        else this.#callUnary(reply, route, method, body, call);
      },
      () => outgoing.destroy(),
    );
  }

  #callUnary(
    { reject, body, sendHead }: Reply,
    { request, response }: Route,
    method: UnaryMethod,
    json: Uint8Array,
    callOptions: GatewayCallOptions,
  ): void {
    // The functions below share their variables, and a call that waits for a lock must not keep its JSON.
    let unread = json;
    let parts: JsonParts | undefined;
    // Once the first part has been sent, the only way to report an error is to break the connection.
    const sendError = (error: RpcError): unknown => (parts === undefined ? reject(error) : body.destroy());
    const call = new GatewayCall(callOptions, sendError);
    call.startParts = (length) => {
      call.metrics.sent(length);
      sendHead?.([]);
      parts = new JsonParts(body, response);
      return parts.write.bind(parts);
    };
    body.once("close", () => call.disconnect());
    const onFailure = (error: unknown): void => {
      const status = toRpcStatus(this.#options.logger, call.path, error);
      if (call.finish(status.code)) sendError(status);
    };
    const onSuccess = (bytes: Uint8Array): void => {
      if (call.isFinished) return;
      if (parts === undefined) call.metrics.sent(bytes.length);
      if (parts !== undefined) parts.end(bytes);
      else if (isShortMessage(bytes)) {
        const text = formatJsonResponse(response, bytes);
        sendHead?.(["Content-Length", String(Buffer.byteLength(text))]);
        body.end(text);
      } else {
        sendHead?.([]);
        const writer = new JsonWriter(body, { ...callOptions, response, logger: this.#options.logger });
        writer.write(bytes);
        writer.end();
      }
      call.finish(Code.ok);
    };
    const callMethod = (message: Uint8Array): void => {
      if (call.isFinished) return;
      if (message.length > this.#options.receiveBytesMax)
        throw messageTooLarge(message.length, this.#options.receiveBytesMax);
      call.metrics.received(message.length);
      const result = method.handle(message, call);
      if (result instanceof Uint8Array) onSuccess(result);
      else awaitWholeMessage(result, call).then(onSuccess).catch(onFailure);
    };
    call.start(() => {
      try {
        const steps = encodeFirstMessage(unread, request, this.#jsonBytesMax, this.#dialect);
        const isShort = isShortMessage(unread);
        unread = EMPTY_BYTES;
        if (isShort) callMethod(runToEnd(steps));
        else Promise.resolve(call.lane.runInSlices(steps)).then(callMethod).catch(onFailure);
      } catch (error) {
        onFailure(error);
      }
    });
  }

  #openStream(
    { socket }: IncomingMessage,
    incoming: Readable,
    body: Writable,
    { method, request, response }: Route,
    callOptions: GatewayCallOptions,
    sendHead: (status: number, headers: HeaderList) => void,
  ): void {
    const onConsumed = (): void => Http1Meter.find(socket)?.markConsumed();
    const opened = new GatewayStream(incoming, body, {
      ...callOptions,
      request,
      response,
      jsonBytesMax: this.#jsonBytesMax,
      dialect: this.#dialect,
      sendHead,
      logger: this.#options.logger,
      onConsumed,
    });
    opened.call.start(() => {
      if (method.type === "server_stream")
        opened.onMessage((message) => {
          // The method takes one request. Further values in the body must not start it again.
          opened.onMessage(() => undefined);
          method.open(message, opened);
        });
      else if (method.type !== "unary") opened.guard(() => method.open(opened));
    });
  }

  /** Like etcd, serves every method over a WebSocket. A unary method takes only the first message. */
  #serveWebSocket(
    request: IncomingMessage,
    { incoming, body }: WebSocketStream,
    route: Route | undefined,
  ): void {
    const reject = (error: RpcError): unknown => body.end(this.#dialect.formatError(error));
    if (route === undefined) {
      body.end("Not Found");
      return;
    }
    const callOptions = buildCallOptions(request, getWebSocketCallHeaders(request.headers), route);
    if (callOptions instanceof RpcError) {
      reject(callOptions);
      return;
    }
    forgetHead(request);
    const { method } = route;
    if (method.type !== "unary") {
      this.#openStream(request, incoming, body, route, callOptions, () => undefined);
      return;
    }
    incoming.once("data", (message: Uint8Array) =>
      this.#callUnary({ reject, body }, route, method, message, callOptions),
    );
  }
}

const NAME_IGNORED =
  "CommonName of client sending a request against gateway will be ignored and not used as expected";

/** Builds a call's options from the request and its headers. Returns an RpcError if the timeout header is invalid. */
function buildCallOptions(
  incoming: IncomingMessage,
  headers: IncomingHttpHeaders,
  { path, metrics }: Route,
): GatewayCallOptions | RpcError {
  const { "grpc-timeout": timeout = "" } = headers;
  const timeoutMs = timeout === "" ? 0 : parseTimeout(String(timeout));
  if (typeof timeoutMs === "string")
    return new RpcError(Code.invalidArgument, `invalid grpc-timeout: ${String(timeout)}`);
  const metadata = readMetadata(headers);
  return {
    path,
    metadata: (name) => metadata.get(name),
    remoteAddress: formatRemoteAddress(incoming.socket),
    timeoutMs,
    metrics,
    lane: getLane(incoming),
    account: findRequestAccount(incoming),
  };
}

/** grpc-gateway also forwards the standard headers under other names. We omit them, because no handler reads them. */
function readMetadata(headers: IncomingHttpHeaders): ReadonlyMap<string, string> {
  const metadata = new Map<string, string>();
  for (const name of METADATA_NAMES) {
    const value = headers[`grpc-metadata-${name}`];
    if (value !== undefined) metadata.set(name, value.toString());
  }
  // A WebSocket's token is a part of a longer header.
  if (headers.authorization !== undefined) metadata.set("authorization", copyStrings(headers.authorization));
  return metadata;
}

/**
 * Converts the first JSON value in a body to an encoded message. An empty body gives a message without fields.
 * @throws RpcError invalidArgument
 */
function* encodeFirstMessage(
  body: Uint8Array,
  request: DescMessage,
  jsonBytesMax: number,
  dialect: GatewayDialect,
): Steps<Uint8Array> {
  const splitter = createRequestSplitter(jsonBytesMax);
  let value: Uint8Array | undefined;
  try {
    for (let at = 0; at < body.length && value === undefined; at += STEP_BYTES) {
      if (at > 0) yield;
      const end = splitter.scan(body.subarray(at, at + STEP_BYTES));
      if (end !== -1) value = body.subarray(0, at + end);
    }
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    throw new RpcError(Code.invalidArgument, error.message, { cause: error });
  }
  if (value === undefined && splitter.isBetweenValues) return EMPTY_BYTES;
  if (splitter.isIncomplete) throw UNEXPECTED_END;
  return yield* encodeJsonRequest(request, value ?? body, dialect);
}

/** Maps the URL paths of the JSON gateway to methods. Source: etcd `api/etcdserverpb/rpc.proto` (google.api.http). */
export const GATEWAY_ROUTES: Readonly<Record<string, DescMethod>> = {
  "/v3/kv/range": KV.method.range,
  "/v3/kv/put": KV.method.put,
  "/v3/kv/deleterange": KV.method.deleteRange,
  "/v3/kv/txn": KV.method.txn,
  "/v3/kv/compaction": KV.method.compact,
  "/v3/watch": Watch.method.watch,
  "/v3/lease/grant": Lease.method.leaseGrant,
  "/v3/lease/revoke": Lease.method.leaseRevoke,
  "/v3/kv/lease/revoke": Lease.method.leaseRevoke,
  "/v3/lease/keepalive": Lease.method.leaseKeepAlive,
  "/v3/lease/timetolive": Lease.method.leaseTimeToLive,
  "/v3/kv/lease/timetolive": Lease.method.leaseTimeToLive,
  "/v3/lease/leases": Lease.method.leaseLeases,
  "/v3/kv/lease/leases": Lease.method.leaseLeases,
  "/v3/cluster/member/add": Cluster.method.memberAdd,
  "/v3/cluster/member/remove": Cluster.method.memberRemove,
  "/v3/cluster/member/update": Cluster.method.memberUpdate,
  "/v3/cluster/member/list": Cluster.method.memberList,
  "/v3/cluster/member/promote": Cluster.method.memberPromote,
  "/v3/maintenance/alarm": Maintenance.method.alarm,
  "/v3/maintenance/status": Maintenance.method.status,
  "/v3/maintenance/defragment": Maintenance.method.defragment,
  "/v3/maintenance/hash": Maintenance.method.hash,
  "/v3/maintenance/hashkv": Maintenance.method.hashKV,
  "/v3/maintenance/snapshot": Maintenance.method.snapshot,
  "/v3/maintenance/transfer-leadership": Maintenance.method.moveLeader,
  "/v3/maintenance/downgrade": Maintenance.method.downgrade,
  "/v3/auth/enable": Auth.method.authEnable,
  "/v3/auth/disable": Auth.method.authDisable,
  "/v3/auth/status": Auth.method.authStatus,
  "/v3/auth/authenticate": Auth.method.authenticate,
  "/v3/auth/user/add": Auth.method.userAdd,
  "/v3/auth/user/get": Auth.method.userGet,
  "/v3/auth/user/list": Auth.method.userList,
  "/v3/auth/user/delete": Auth.method.userDelete,
  "/v3/auth/user/changepw": Auth.method.userChangePassword,
  "/v3/auth/user/grant": Auth.method.userGrantRole,
  "/v3/auth/user/revoke": Auth.method.userRevokeRole,
  "/v3/auth/role/add": Auth.method.roleAdd,
  "/v3/auth/role/get": Auth.method.roleGet,
  "/v3/auth/role/list": Auth.method.roleList,
  "/v3/auth/role/delete": Auth.method.roleDelete,
  "/v3/auth/role/grant": Auth.method.roleGrantPermission,
  "/v3/auth/role/revoke": Auth.method.roleRevokePermission,
  "/v3/lock/lock": Lock.method.lock,
  "/v3/lock/unlock": Lock.method.unlock,
  "/v3/election/campaign": Election.method.campaign,
  "/v3/election/proclaim": Election.method.proclaim,
  "/v3/election/leader": Election.method.leader,
  "/v3/election/observe": Election.method.observe,
  "/v3/election/resign": Election.method.resign,
};
