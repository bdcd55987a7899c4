/**
 * The JSON gateway: the v3 API over HTTP/1.1, for who has no gRPC. It calls the methods in the same process. Source: etcd
 * `server/embed/serve.go` (registerGateway, createAccessController); grpc-gateway `runtime/mux.go`, `runtime/handler.go`.
 */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Http2ServerRequest } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { must } from "../../../../lib/assert.ts";
import { Http1Meter } from "../../../../lib/http1-meter.ts";
import { logBug } from "../../../../lib/log-bug.ts";
import type { Logger } from "../../../../lib/logger.ts";
import type { MethodMetrics } from "../../../../wire/grpc/metrics.ts";
import type { Method, Methods, MethodType, UnaryMethod } from "../../../../wire/grpc/service.ts";
import { statusOfError } from "../../../../wire/grpc/status-of-error.ts";
import { parseTimeout } from "../../../../wire/grpc/timeout.ts";
import { takeUpgrade } from "../../../../wire/net/upgrade.ts";
import type { MessageDescriptor } from "../../../../wire/proto/descriptor.ts";
import { MESSAGES, METHODS } from "../../../../wire/proto/gen/descriptors.ts";
import { Code, RpcError } from "../../../../wire/proto/rpc-error.ts";
import { type Answer, type Headers, jsonAnswer, plainError } from "../../http/answer.ts";
import { NodeExchange } from "../../http/exchange.ts";
import { JsonError } from "../../http/json-splitter.ts";
import { type Outgoing, sendAnswer, writeHead } from "../../http/send.ts";
import { CallPlaces } from "./call-places.ts";
import { GatewayCall, type GatewayCallOptions } from "./gateway-call.ts";
import { metadataOf } from "./gateway-metadata.ts";
import { GatewayStream } from "./gateway-stream.ts";
import { httpStatusOf } from "./http-status.ts";
import { fieldsOfJson, requestSplitter } from "./json-message.ts";
import { errorJson, messageJson } from "./message-json.ts";
import { GATEWAY_ROUTES } from "./routes.ts";
import { createWebSockets, headersOfWebSocket, type WebSocketStream } from "./web-socket.ts";

/** How much longer than its message JSON may be: base64 takes a third more, names and blanks some. */
const JSON_SHARE = 4;

/**
 * The rejection of a body that is larger than any message is delayed at this rate, by half a second for 8 MiB. Just
 * reading such bodies would keep the node busy if a client repeated its request at once.
 */
const REJECTED_BYTES_PER_MS = 16 * 1024;

export interface GatewayOptions {
  readonly methods: Methods;
  readonly metrics: (path: string, type: MethodType) => MethodMetrics;
  /** Of one message in bytes, as gRPC has it. */
  readonly receiveBytesMax: number;
  /** Calls that all clients together may have open: `--max-concurrent-streams`. */
  readonly concurrentStreamsMax: number;
  /** `--client-cert-auth`. */
  readonly clientCertAuth: boolean;
  readonly isAuthEnabled: () => boolean;
  readonly logger: Logger;
}

export interface Gateway {
  /**
   * etcd refuses those who might think that their certificate says who they are.
   * @param names Of the client's certificates, its own first.
   */
  refuseNames(names: readonly string[]): Answer | undefined;
  /** @param path Clean, below `/v3/`. @param extra Headers that every answer has. */
  handle(incoming: Incoming, outgoing: Outgoing, path: string, extra: Headers): void;
}

type Incoming = IncomingMessage | Http2ServerRequest;

/** How the one answer to a call is given. */
interface Reply {
  readonly refuse: (error: RpcError) => void;
  readonly send: (body: string) => void;
  readonly onClose: (listener: () => void) => void;
}

/** One method, with all that is known of it. */
interface Served {
  readonly path: string;
  readonly method: Method;
  readonly request: MessageDescriptor;
  readonly response: MessageDescriptor;
  readonly metrics: MethodMetrics;
}

export function createGateway(options: GatewayOptions): Gateway {
  const jsonBytesMax = options.receiveBytesMax * JSON_SHARE;
  const webSockets = createWebSockets(jsonBytesMax);
  const places = new CallPlaces(options.concurrentStreamsMax);
  const routes = new Map<string, Served>();
  for (const [route, path] of GATEWAY_ROUTES) {
    const method = must(options.methods.get(path), () => `no method ${path}`);
    routes.set(route, servedOf(path, method, options.metrics(path, method.type)));
  }

  const unary = (
    incoming: Incoming,
    outgoing: Outgoing,
    served: Served,
    method: UnaryMethod,
    extra: Headers,
  ): void => {
    const call = callOptions(incoming, incoming.headers, served, places);
    const refuse = (error: RpcError): void => sendAnswer(outgoing, errorAnswer(error), extra);
    if (call instanceof RpcError) {
      refuse(call);
      return;
    }
    let bodyBytes = 0;
    const reply: Reply = {
      refuse(error) {
        if (bodyBytes <= options.receiveBytesMax) refuse(error);
        else {
          const timer = setTimeout(refuse, bodyBytes / REJECTED_BYTES_PER_MS, error);
          outgoing.once("close", () => clearTimeout(timer));
        }
      },
      send: (body) => sendMessage(outgoing, body, extra),
      onClose: (listener) => outgoing.once("close", listener),
    };
    new NodeExchange(incoming, "", "").readBody(
      jsonBytesMax,
      (body) => {
        bodyBytes = body?.length ?? jsonBytesMax;
        if (body === undefined)
          reply.refuse(tooLarge(Number(incoming.headers["content-length"] ?? jsonBytesMax + 1)));
        else answer(reply, served, method, body, call);
      },
      () => outgoing.destroy(),
    );
  };

  const tooLarge = (bytes: number): RpcError =>
    new RpcError(
      Code.resourceExhausted,
      `grpc: received message larger than max (${bytes} vs. ${options.receiveBytesMax})`,
    );

  const answer = (
    { refuse, send, onClose }: Reply,
    { request, response }: Served,
    method: UnaryMethod,
    body: Uint8Array,
    given: GatewayCallOptions,
  ): void => {
    const call = new GatewayCall(given, refuse);
    onClose(() => call.lost());
    const failed = (error: unknown): void => {
      const status = statusOfError(options.logger, call.path, error);
      if (call.over(status.code)) refuse(status);
    };
    const succeeded = (bytes: Uint8Array): void => {
      if (call.isOver) return;
      const json = messageJson(response.decode(bytes), response);
      call.over(Code.ok);
      call.metrics.sent(bytes.length);
      send(json);
    };
    call.start(() => {
      try {
        const message = request.encode(firstValue(body, request, jsonBytesMax));
        if (message.length > options.receiveBytesMax) throw tooLarge(message.length);
        call.metrics.received(message.length);
        const answered = method.answer(message, call);
        if (answered instanceof Promise) answered.then(succeeded).catch(failed);
        else succeeded(answered);
      } catch (error) {
        failed(error);
      }
    });
  };

  const stream = (incoming: Incoming, outgoing: Outgoing, served: Served, extra: Headers): void => {
    const given = callOptions(incoming, incoming.headers, served, places);
    if (given instanceof RpcError) {
      sendAnswer(outgoing, errorAnswer(given), extra);
      return;
    }
    const sendHead = (status: number, headers: Headers): void =>
      writeHead(outgoing, status, [...extra, ...headers]);
    openStream(incoming, incoming, outgoing, served, given, sendHead);
  };

  const openStream = (
    { socket }: Incoming,
    incoming: Readable,
    body: Writable,
    { method, request, response }: Served,
    given: GatewayCallOptions,
    sendHead: (status: number, headers: Headers) => void,
  ): void => {
    const onConsumed = (): void => Http1Meter.of(socket)?.consumed();
    const opened = new GatewayStream(incoming, body, {
      ...given,
      request,
      response,
      jsonBytesMax,
      sendHead,
      logger: options.logger,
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
  };

  /** All methods are served so, as by etcd; those with one answer take one message. */
  const overWebSocket = (
    request: Incoming,
    { incoming, body }: WebSocketStream,
    served: Served | undefined,
  ): void => {
    const refuse = (error: RpcError): unknown => body.end(errorJson(error));
    if (served === undefined) {
      body.end("Not Found");
      return;
    }
    const given = callOptions(request, headersOfWebSocket(request.headers), served, places);
    if (given instanceof RpcError) {
      refuse(given);
      return;
    }
    const { method } = served;
    if (method.type !== "unary") {
      openStream(request, incoming, body, served, given, () => undefined);
      return;
    }
    const reply: Reply = {
      refuse,
      send: (text) => body.end(text),
      onClose: (listener) => body.once("close", listener),
    };
    incoming.once("data", (message: Uint8Array) => answer(reply, served, method, message, given));
  };

  return {
    refuseNames(names) {
      if (!options.clientCertAuth || !options.isAuthEnabled() || (names[0] ?? "") === "") return undefined;
      return plainError(400, NAME_IGNORED);
    },
    handle(incoming, outgoing, path, extra) {
      const served = routes.get(path);
      const upgrade = takeUpgrade(incoming, outgoing);
      if (upgrade !== undefined)
        webSockets
          .accept(upgrade, (opened) => overWebSocket(incoming, opened, served))
          .catch((error: unknown) => {
            logBug(options.logger, `WebSocket ${path}`, error);
            upgrade.socket.destroy();
          });
      else if (served === undefined) sendAnswer(outgoing, plainError(404, "Not Found"), extra);
      else if (incoming.method !== "POST") sendAnswer(outgoing, plainError(405, "Method Not Allowed"), extra);
      else if (served.method.type === "unary") unary(incoming, outgoing, served, served.method, extra);
      else stream(incoming, outgoing, served, extra);
    },
  };
}

const NAME_IGNORED =
  "CommonName of client sending a request against gateway will be ignored and not used as expected";

function servedOf(path: string, method: Method, metrics: MethodMetrics): Served {
  const { request, response } = must(METHODS[path], () => `nothing is known of ${path}`);
  const of = (name: string): MessageDescriptor => must(MESSAGES[name], () => `no message ${name}`);
  return { path, method, request: of(request), response: of(response), metrics };
}

/** @returns RpcError where the headers are wrong. */
function callOptions(
  { socket }: Incoming,
  headers: IncomingHttpHeaders,
  { path, metrics }: Served,
  places: CallPlaces,
): GatewayCallOptions | RpcError {
  const { "grpc-timeout": timeout = "" } = headers;
  const timeoutMs = timeout === "" ? 0 : parseTimeout(String(timeout));
  if (typeof timeoutMs === "string")
    return new RpcError(Code.invalidArgument, `invalid grpc-timeout: ${String(timeout)}`);
  const { remoteAddress = "", remotePort } = socket;
  return {
    path,
    metadata: metadataOf(headers, remoteAddress),
    remoteAddress: remoteAddress === "" ? "" : `${remoteAddress}:${remotePort}`,
    timeoutMs,
    metrics,
    places,
  };
}

/** Of the first value in a body; an empty body has no fields. @throws RpcError invalidArgument */
function firstValue(
  body: Uint8Array,
  request: MessageDescriptor,
  jsonBytesMax: number,
): Readonly<Record<string, unknown>> {
  const splitter = requestSplitter(jsonBytesMax);
  let end: number;
  try {
    end = splitter.scan(body);
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    throw new RpcError(Code.invalidArgument, error.message, { cause: error });
  }
  if (end === -1 && splitter.isBetweenValues) return {};
  return fieldsOfJson(end === -1 ? body : body.subarray(0, end), request);
}

const errorAnswer = (error: RpcError): Answer => jsonAnswer(httpStatusOf(error.code), errorJson(error));

function sendMessage(outgoing: Outgoing, body: string, extra: Headers): void {
  writeHead(outgoing, 200, [
    ...extra,
    "Content-Length",
    String(Buffer.byteLength(body)),
    "Content-Type",
    "application/json",
    "Grpc-Metadata-Content-Type",
    "application/grpc",
  ]);
  outgoing.end(body);
}
